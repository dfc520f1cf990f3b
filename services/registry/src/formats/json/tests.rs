//! JSON Schema's texts, refusals, verdicts and bounds.

use schemas::SchemaType::Json;

use crate::formats::Parsed;
use crate::formats::tests::{assert_refused, assert_verdicts, parsed, resolved, with_stack};

/// Spells out the words that keep a table's lines short.
fn spelled(table: &str) -> String {
    [
        ("Int", "{'type':'integer'}"),
        ("Num", "{'type':'number'}"),
        ("Str", "{'type':'string'}"),
        ("Props", "'properties':"),
        ("Closed", "'additionalProperties':false"),
        ("Four", "'$schema':'http://json-schema.org/draft-04/schema#'"),
        (
            "Modern",
            "'$schema':'https://json-schema.org/draft/2020-12/schema'",
        ),
    ]
    .iter()
    .fold(table.to_owned(), |text, (short, long)| text.replace(short, long))
}

#[test]
fn the_canonical_text_keeps_order_and_digits_and_normalizing_sorts() {
    let schema = parsed(
        Json,
        "{ 'z': 0, 'enum': [1.50, -1e3, 0.0000001, 0.001, 123456789012345678901], 'z': {'b':1, 'a':2} }",
    );
    let values = r#""enum":[1.50,-1E+3,1E-7,0.001,123456789012345678901]"#;
    assert_eq!(schema.canonical(), format!(r#"{{"z":{{"b":1,"a":2}},{values}}}"#));
    assert_eq!(
        schema.normalized(),
        format!(r#"{{{values},"z":{{"a":2,"b":1}}}}"#)
    );
}

#[test]
fn malformed_keywords_and_refs_to_nowhere_are_refused() {
    assert_refused(
        Json,
        "[] => must be an object
        {'type':'record'} => \"type\" must be
        {'properties':{'a':1}} => must be an object
        {'required':true} => list of names
        {'minLength':-1} => non-negative integer
        {'multipleOf':0} => above 0
        {'exclusiveMinimum':true} => a number
        {'oneOf':{}} => list of schemas
        {'$ref':'#'} => must resolve to a schema
        {'$ref':'#/definitions/a'} => cannot resolve
        {'$ref':'file:///etc/passwd'} => remote schemas are not fetched
        {'if':{'$ref':'http://127.0.0.1:1/a.json'}} => remote schemas are not fetched",
    );
}

#[test]
fn a_stored_ref_to_elsewhere_is_compared_by_its_text() {
    let stored = |url| Parsed::stored(&resolved(Json, &format!("{{'$ref':'{url}'}}"), &[])).unwrap();
    assert!(stored("http://a/b").cannot_read(&stored("http://a/b")).is_empty());
    assert!(!stored("http://a/b").cannot_read(&stored("http://a/c")).is_empty());
}

#[test]
fn refs_find_pointers_anchors_ids_and_references() {
    let imports = [
        ("dir/int.json", "{'type':'integer'}"),
        ("dir/all.json", "{'$defs':{'i':{'$ref':'./int.json'}}}"),
    ];
    for text in [
        "{'$ref':'#/definitions/a~1b%20c/0','definitions':{'a/b c':[Int]}}",
        "{Modern,'$ref':'#i','$defs':{'a':{'$anchor':'i','type':'integer'}}}",
        "{Four,'$ref':'#i','definitions':{'enum':{'id':'#i','type':'integer'}}}",
        "{'$id':'http://h/a/b','$ref':'../c','definitions':{'a':{'$id':'http://h/c','type':'integer'}}}",
        "{'$ref':'dir/all.json#/$defs/i'}",
        "{'$id':'http://h/main.json','$ref':'http://h/dir/all.json#/$defs/i'}",
    ] {
        let schema = Parsed::new(&resolved(Json, &spelled(text), &imports)).unwrap();
        assert!(
            schema.cannot_read(&parsed(Json, &spelled("Int"))).is_empty(),
            "{text}"
        );
        assert!(
            schema.cannot_read(&parsed(Json, &spelled("Num")))[0].contains("TYPE_NARROWED"),
            "{text}"
        );
    }
}

#[test]
fn scalars_may_only_widen() {
    let table = "
        Num <- Int => ok
        Int <- Num => TYPE_NARROWED #/
        Str <- Int => TYPE_CHANGED #/
        {} <- Str => ok
        Str <- false => ok
        false <- true => TYPE_CHANGED #/
        {'maxLength':3} <- {'maxLength':2,'pattern':'a'} => ok
        {'maxLength':2} <- {'maxLength':3} => MAX_LENGTH_DECREASED #/maxLength
        {'pattern':'b'} <- {'pattern':'a'} => PATTERN_CHANGED #/pattern
        {'minimum':2} <- {'minimum':1} => MINIMUM_INCREASED #/minimum
        {Four,'maximum':1,'exclusiveMaximum':true} <- {'maximum':1} => EXCLUSIVE_MAXIMUM_ADDED #/exclusiveMaximum
        {'multipleOf':0.1} <- {'multipleOf':0.30} => ok
        {'multipleOf':0.25} <- {'multipleOf':1e300} => ok
        {'multipleOf':10} <- {'multipleOf':0.5} => MULTIPLE_OF_EXPANDED #/multipleOf
        {'enum':[1.0,{'a':1,'b':2}]} <- {'enum':[{'b':2,'a':1},1]} => ok
        {'enum':['a','b']} <- {'const':'a'} => ok
        {'enum':[1]} <- {'enum':[1,-1]} => ENUM_ARRAY_NARROWED #/enum
        {'not':Int} <- {'not':Num} => ok
        {'not':Num} <- {'not':Int} => NOT_TYPE_EXTENDED #/not";
    assert_verdicts(Json, &spelled(table));
}

#[test]
fn content_models_decide_what_may_be_added_and_removed() {
    let table = "
        {Props{}} <- {Props{'a':Int}} => ok
        {Props{'a':true}} <- {Props{}} => ok
        {Props{'a':Int}} <- {Props{}} => OPTIONAL_PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL #/properties/a
        {Props{'a':Int},Closed} <- {Closed} => ok
        {Props{'a':Int},'required':['a']} <- {Closed} => REQUIRED_PROPERTY_ADDED_TO_UNOPEN_CONTENT_MODEL #/properties/a
        {Props{'a':{'default':1}},'required':['a']} <- {Closed} => ok
        {Props{'a':Int},'required':['a']} <- {Props{'a':Int}} => REQUIRED_ATTRIBUTE_ADDED #/required/a
        {Closed} <- {Props{'a':Int},Closed} => PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL #/properties/a
        {Closed} <- {Props{'a':false},Closed} => ok
        {Closed} <- {Props{}} => ADDITIONAL_PROPERTIES_REMOVED #/additionalProperties
        {'additionalProperties':Num} <- {Props{'a':Int},Closed} => ok
        {Props{'a':Int}} <- {'additionalProperties':Num} => PROPERTY_ADDED_NOT_COVERED_BY_PARTIALLY_OPEN_CONTENT_MODEL #/properties/a
        {'patternProperties':{'^s_':Str},Closed} <- {Props{'s_a':Str},Closed} => ok
        {'patternProperties':{'^s_':Str},Closed} <- {Props{'s_a':Int},Closed} => TYPE_CHANGED #/properties/s_a
        {'patternProperties':{'(?!a)':Str}} <- {Props{'b':Str}} => PATTERN_UNSUPPORTED #/patternProperties/(?!a)
        {Modern,Props{'a':Int},'unevaluatedProperties':false} <- {Modern,'unevaluatedProperties':false} => ok
        {Modern,'dependentRequired':{'a':['b','c']}} <- {'dependencies':{'a':['b']}} => DEPENDENCY_ARRAY_EXTENDED #/dependencies/a
        {'dependencies':{'a':{}}} <- {Props{}} => DEPENDENCY_SCHEMA_ADDED #/dependencies/a
        {'items':Int} <- {'items':Num} => TYPE_NARROWED #/items
        {'items':[Int,Str]} <- {'items':[Int]} => ITEM_ADDED_TO_OPEN_CONTENT_MODEL #/items/1
        {'items':[Int,Str]} <- {Modern,'prefixItems':[Int],'items':false} => ok
        {'items':[],'additionalItems':false} <- {'items':[Int]} => ITEM_REMOVED_FROM_CLOSED_CONTENT_MODEL #/items/0
        {'uniqueItems':true} <- {'type':'array'} => UNIQUE_ITEMS_ADDED #/uniqueItems
        {Props{'n':{'$ref':'#'},'v':Num}} <- {Props{'n':{'$ref':'#'},'v':Int}} => ok
        {Props{'n':{'$ref':'#'},'v':Int}} <- {Props{'n':{'$ref':'#'},'v':Num}} => TYPE_NARROWED #/properties/v";
    assert_verdicts(Json, &spelled(table));
}

#[test]
fn the_parts_of_combinations_are_matched() {
    let table = "
        {'type':['string','null']} <- Str => ok
        Str <- {'type':['string','null']} => TYPE_CHANGED #/
        Str <- {'type':'string','enum':['a']} => ok
        {'oneOf':[Int,{'type':'string','enum':['a']}]} <- {'type':'string','enum':['a']} => ok
        {'anyOf':[Str,Num]} <- {'oneOf':[Int,Str,Int]} => ok
        {'oneOf':[Str,Int]} <- {'anyOf':[Str,Int]} => COMBINED_TYPE_CHANGED #/
        {'oneOf':[Str]} <- {'oneOf':[Str,Int]} => SUM_TYPE_NARROWED #/
        {'allOf':[Str,{'maxLength':1}]} <- {'allOf':[Str]} => PRODUCT_TYPE_EXTENDED #/
        {'anyOf':[Num,Int]} <- {'anyOf':[Int,Num]} => ok
        {'anyOf':[Num,Str]} <- {'anyOf':[Int,Num]} => COMBINED_TYPE_SUBSCHEMAS_CHANGED #/";
    assert_verdicts(Json, &spelled(table));
}

/// Definitions of which each has the one before in both of its branches.
fn doubling(count: usize, first: &str) -> Parsed {
    let definition = |n: usize| {
        let before = format!("{{'$ref':'#/$defs/{}'}}", n - 1);
        format!(",'{n}':{{'oneOf':[{{'items':{before}}},{{'properties':{{'a':{before}}}}}]}}")
    };
    let definitions: String = (1..=count).map(definition).collect();
    parsed(
        Json,
        &format!("{{'$ref':'#/$defs/{count}','$defs':{{'0':{{'type':'{first}'}}{definitions}}}}}"),
    )
}

#[test]
fn schemas_that_double_or_never_end_are_done_with_quickly() {
    with_stack(|| {
        assert!(
            doubling(100, "number")
                .cannot_read(&doubling(100, "integer"))
                .is_empty()
        );
        assert!(doubling(100, "integer").cannot_read(&doubling(100, "number"))[0].contains("SUBSCHEMAS"));
        assert!(doubling(1000, "null").cannot_read(&doubling(1000, "null"))[0].contains("TOO_COMPLEX"));

        let constants = |from: usize| {
            let parts: Vec<_> = (from..from + 3000).map(|n| format!("{{'const':{n}}}")).collect();
            parsed(Json, &format!("{{'oneOf':[{}]}}", parts.join(",")))
        };
        assert!(constants(0).cannot_read(&constants(0)).is_empty());
        assert!(constants(0).cannot_read(&constants(3000))[0].contains("TOO_COMPLEX"));
    });
}
