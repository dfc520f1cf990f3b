//! A file as `.proto` text, laid out as Confluent's registry does it: without comments, and each kind of thing together.

use std::collections::{BTreeMap, HashMap};

use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, ServiceDescriptorProto,
    UninterpretedOption,
};

use super::values::{Literal, indented, listed, quoted};

const NUMBER_MAX: i32 = (1 << 29) - 1;

#[derive(Clone, Copy, PartialEq)]
pub(super) enum Spelling {
    /// Orders and names stay.
    Written,
    /// Whatever may be sorted is, and all maps are `map<..>`. The file has full names.
    Normal,
    /// The normal form of version 0.1: options are sorted by their whole names, derived JSON names are dropped, and an
    /// enum of proto3 begins with zero.
    FormerNormal,
    /// As written, but without derived JSON names, which only some compilers put into a descriptor.
    Key,
}

type Text = Result<String, String>;
/// The messages of a scope that are still to be printed: a map or a group takes its own out.
type Nested<'a> = HashMap<&'a str, &'a DescriptorProto>;

/// The options of any part of a file, which have no type in common.
macro_rules! options {
    ($part:expr) => {
        $part
            .options
            .as_ref()
            .map_or(&[][..], |all| &all.uninterpreted_option)
    };
}

struct Printer {
    spelling: Spelling,
    is_normal: bool,
    is_proto3: bool,
}

pub(super) fn file(file: &FileDescriptorProto, spelling: Spelling) -> Text {
    let printer = Printer {
        spelling,
        is_normal: matches!(spelling, Spelling::Normal | Spelling::FormerNormal),
        is_proto3: file.syntax() == "proto3",
    };
    let mut text = String::new();
    if printer.is_proto3 || !(printer.is_normal || file.syntax().is_empty()) {
        text += &format!("syntax = {};\n", quoted(file.syntax().as_bytes()));
    }
    let mut scope = String::new();
    if !file.package().is_empty() {
        text += &format!("package {};\n", file.package());
        scope = format!(".{}", file.package());
    }
    let mut kinds: HashMap<i32, &str> = file
        .weak_dependency
        .iter()
        .map(|index| (*index, "weak "))
        .collect();
    kinds.extend(file.public_dependency.iter().map(|index| (*index, "public ")));
    let imports = (0..)
        .zip(&file.dependency)
        .map(|(index, path)| (kinds.get(&index).copied().unwrap_or(""), path));
    let mut imports = printer.ordered(imports, |import| *import);
    imports.sort_by_key(|(kind, _)| *kind);
    imports.dedup();
    let imports = imports
        .iter()
        .map(|(kind, path)| format!("import {kind}{};\n", quoted(path.as_bytes())));
    let mut nested = by_name(&file.message_type);
    let extends = printer.extends(&file.extension, &mut nested, &scope)?;
    let sections = [
        imports.collect(),
        printer.statements(options!(file))?,
        printer.types(&file.message_type, &file.enum_type, &nested, &scope)?,
        extends,
        file.service
            .iter()
            .map(|service| printer.service(service))
            .collect::<Text>()?,
    ];
    text.extend(
        sections
            .iter()
            .filter(|it| !it.is_empty())
            .flat_map(|section| ["\n", section]),
    );
    Ok(text)
}

fn by_name(messages: &[DescriptorProto]) -> Nested<'_> {
    messages.iter().map(|message| (message.name(), message)).collect()
}

fn block(head: &str, sections: &[String]) -> String {
    let body = sections
        .iter()
        .filter(|it| !it.is_empty())
        .map(|section| format!("\n{}", indented(section)));
    format!("{head} {{{}}}\n", body.collect::<String>())
}

fn bracketed(options: Vec<String>) -> String {
    match &options[..] {
        [] => String::new(),
        [only] => format!(" [{only}]"),
        _ => format!(" [\n{}]", listed(options.into_iter())),
    }
}

fn range(first: i32, last: i32, max: i32) -> String {
    match last {
        _ if last == first => first.to_string(),
        _ if last >= max => format!("{first} to max"),
        _ => format!("{first} to {last}"),
    }
}

fn type_of(field: &FieldDescriptorProto) -> String {
    match field.type_name() {
        "" => field
            .r#type()
            .as_str_name()
            .trim_start_matches("TYPE_")
            .to_lowercase(),
        name => name.to_owned(),
    }
}

/// Without its underscores, and with a capital after each.
fn camel_case(name: &str) -> String {
    let mut words = name.split('_');
    let mut joined = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        joined.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        joined.extend(letters);
    }
    joined
}

impl Printer {
    fn ordered<T, K: Ord>(&self, items: impl Iterator<Item = T>, key: impl FnMut(&T) -> K) -> Vec<T> {
        let mut items: Vec<T> = items.collect();
        if self.is_normal {
            items.sort_by_cached_key(key);
        }
        items
    }

    /// Each as `name = value`; `more` are those of a field that are no options in a descriptor.
    fn options(
        &self,
        options: &[UninterpretedOption],
        more: Vec<(String, String)>,
    ) -> Result<Vec<String>, String> {
        let mut all = Vec::new();
        for option in options {
            let parts = option.name.iter().map(|part| match part.is_extension {
                true => format!("({})", part.name_part),
                false => part.name_part.clone(),
            });
            let value = Literal::of(option)?.print_outermost();
            all.push((parts.collect::<Vec<_>>().join("."), value));
        }
        let all = self.ordered(all.into_iter().chain(more), |(name, _)| {
            // The parts of one option keep their order.
            let end = name.find(if name.starts_with('(') { ')' } else { '.' });
            let end = end.filter(|_| self.spelling == Spelling::Normal);
            name[..end.unwrap_or(name.len())].replace(['(', ')'], "")
        });
        Ok(all
            .iter()
            .map(|(name, value)| format!("{name} = {value}"))
            .collect())
    }

    fn statements(&self, options: &[UninterpretedOption]) -> Text {
        Ok(self
            .options(options, Vec::new())?
            .iter()
            .flat_map(|option| ["option ", option, ";\n"])
            .collect())
    }

    fn reserved(&self, ranges: Vec<(i32, i32)>, names: &[String], max: i32) -> String {
        let ranges = self
            .ordered(ranges.into_iter(), |both| *both)
            .into_iter()
            .map(|(first, last)| range(first, last, max));
        let names = self
            .ordered(names.iter(), |name| *name)
            .into_iter()
            .map(|name| quoted(name.as_bytes()));
        ranges
            .chain(names)
            .map(|what| format!("reserved {what};\n"))
            .collect()
    }

    fn types(
        &self,
        messages: &[DescriptorProto],
        enums: &[EnumDescriptorProto],
        left: &Nested<'_>,
        scope: &str,
    ) -> Text {
        let messages = messages
            .iter()
            .filter(|message| left.contains_key(message.name()));
        let messages =
            messages.map(|message| self.message(&format!("message {}", message.name()), message, scope));
        messages
            .chain(enums.iter().map(|it| self.enumeration(it)))
            .collect()
    }

    fn message(&self, head: &str, message: &DescriptorProto, scope: &str) -> Text {
        let (scope, mut nested) = (
            format!("{scope}.{}", message.name()),
            by_name(&message.nested_type),
        );
        let (mut fields, mut groups) = (String::new(), String::new());
        let mut members: BTreeMap<i32, (i32, String)> = BTreeMap::new();
        for field in self.ordered(message.field.iter(), |field| field.number()) {
            let text = self.field(field, &mut nested, &scope)?;
            match field.oneof_index.filter(|_| !field.proto3_optional()) {
                Some(index) => members.entry(index).or_insert((field.number(), String::new())).1 += &text,
                None if field.r#type() == Type::Group => groups += &text,
                None => fields += &text,
            }
        }
        let mut oneofs = String::new();
        for (index, (_, members)) in self.ordered(members.into_iter(), |(_, (first, _))| *first) {
            let oneof = message
                .oneof_decl
                .get(index as usize)
                .ok_or("a field refers to a oneof that does not exist")?;
            oneofs += &block(
                &format!("oneof {}", oneof.name()),
                &[self.statements(options!(oneof))?, members],
            );
        }
        let mut ranges = String::new();
        for it in self.ordered(message.extension_range.iter(), |range| range.start()) {
            let options = bracketed(self.options(options!(it), Vec::new())?);
            ranges += &format!(
                "extensions {}{options};\n",
                range(it.start(), it.end().saturating_sub(1), NUMBER_MAX)
            );
        }
        let reserved = message
            .reserved_range
            .iter()
            .map(|range| (range.start(), range.end().saturating_sub(1)));
        let sections = [
            self.reserved(reserved.collect(), &message.reserved_name, NUMBER_MAX),
            self.statements(options!(message))?,
            fields,
            oneofs,
            groups,
            ranges,
            self.extends(&message.extension, &mut nested, &scope)?,
            self.types(&message.nested_type, &message.enum_type, &nested, &scope)?,
        ];
        Ok(block(head, &sections))
    }

    /// Whether a field with a type of its own scope is printed as `map<..>`.
    fn is_map(&self, field: &FieldDescriptorProto, entry: &DescriptorProto) -> bool {
        let says_so = |it: &UninterpretedOption| {
            matches!(&it.name[..], [only] if !only.is_extension && only.name_part == "map_entry")
                && it.identifier_value() == "true"
        };
        let is_entry = entry.options.as_ref().is_some_and(|all| all.map_entry())
            || self.is_normal && options!(entry).iter().any(says_so);
        is_entry
            && field.label() == Label::Repeated
            && field.extendee.is_none()
            && entry.name().strip_suffix("Entry") == Some(&camel_case(&format!("_{}", field.name())))
    }

    fn field(&self, field: &FieldDescriptorProto, nested: &mut Nested<'_>, scope: &str) -> Text {
        let label = match field.label() {
            Label::Repeated => "repeated ",
            Label::Required => "required ",
            Label::Optional if field.proto3_optional() => "optional ",
            Label::Optional if self.is_proto3 || field.oneof_index.is_some() => "",
            Label::Optional => "optional ",
        };
        let default = field.default_value.as_ref().map(|value| match field.r#type() {
            Type::String => quoted(value.as_bytes()),
            Type::Bytes => format!("\"{value}\""),
            _ => value.clone(),
        });
        let json_name = field.json_name.as_ref().filter(|name| {
            matches!(self.spelling, Spelling::Written | Spelling::Normal)
                || **name != camel_case(field.name())
        });
        let more = [
            ("default", default),
            ("json_name", json_name.map(|name| quoted(name.as_bytes()))),
        ];
        let more = more
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)));
        let tail = format!(
            "= {}{}",
            field.number(),
            bracketed(self.options(options!(field), more.collect())?)
        );
        let name = field.type_name();
        let local = name
            .strip_prefix(scope)
            .and_then(|rest| rest.strip_prefix('.'))
            .unwrap_or(name);
        let own = nested.get(local).copied();
        if let Some(group) = own.filter(|_| field.r#type() == Type::Group) {
            nested.remove(local);
            return self.message(&format!("{label}group {local} {tail}"), group, scope);
        }
        if let Some([key, value]) = own
            .filter(|entry| self.is_map(field, entry))
            .map(|entry| &entry.field[..])
        {
            nested.remove(local);
            return Ok(format!(
                "map<{}, {}> {} {tail};\n",
                type_of(key),
                type_of(value),
                field.name()
            ));
        }
        Ok(format!("{label}{} {} {tail};\n", type_of(field), field.name()))
    }

    fn extends(&self, fields: &[FieldDescriptorProto], nested: &mut Nested<'_>, scope: &str) -> Text {
        let mut places = HashMap::new();
        let mut all: Vec<(&str, Vec<&FieldDescriptorProto>)> = Vec::new();
        for field in fields {
            let place = *places.entry(field.extendee()).or_insert(all.len());
            all.extend((place == all.len()).then(|| (field.extendee(), Vec::new())));
            all[place].1.push(field);
        }
        let mut text = String::new();
        for (extendee, fields) in all {
            let fields = self.ordered(fields.into_iter(), |field| field.number());
            let fields = fields.iter().map(|field| self.field(field, nested, scope));
            text += &block(&format!("extend {extendee}"), &[fields.collect::<Text>()?]);
        }
        Ok(text)
    }

    fn enumeration(&self, of: &EnumDescriptorProto) -> Text {
        let reserved = of.reserved_range.iter().map(|range| (range.start(), range.end()));
        let mut body = self.reserved(reserved.collect(), &of.reserved_name, i32::MAX)
            + &self.statements(options!(of))?;
        let is_zero_first = self.is_proto3 && self.spelling == Spelling::FormerNormal;
        for value in self.ordered(of.value.iter(), |it| {
            (is_zero_first && it.number() != 0, it.number(), it.name())
        }) {
            let options = bracketed(self.options(options!(value), Vec::new())?);
            body += &format!("{} = {}{options};\n", value.name(), value.number());
        }
        Ok(block(&format!("enum {}", of.name()), &[body]))
    }

    fn service(&self, service: &ServiceDescriptorProto) -> Text {
        let mut methods = String::new();
        for method in &service.method {
            let [asks, answers] = [method.client_streaming(), method.server_streaming()]
                .map(|is| if is { "stream " } else { "" });
            let (name, input, output) = (method.name(), method.input_type(), method.output_type());
            let head = format!("rpc {name} ({asks}{input}) returns ({answers}{output})");
            let options = self.statements(options!(method))?;
            methods += if options.is_empty() {
                head
            } else {
                block(&head, &[options])
            }
            .trim_end();
            methods += ";\n";
        }
        Ok(block(
            &format!("service {}", service.name()),
            &[self.statements(options!(service))?, methods],
        ))
    }
}
