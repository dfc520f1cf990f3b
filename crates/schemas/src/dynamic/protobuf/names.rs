//! The type names in a file: which it defines, and which it uses.

use std::collections::HashSet;

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto,
};

/// The top level of a file, or a message.
pub(super) struct Scope<'a> {
    pub(super) name: String,
    pub(super) enums: &'a mut Vec<EnumDescriptorProto>,
    /// Extensions included.
    pub(super) fields: Vec<&'a mut FieldDescriptorProto>,
}

/// The top level comes first.
pub(super) fn scopes(file: &mut FileDescriptorProto) -> Vec<Scope<'_>> {
    let mut scopes = vec![Scope {
        name: file.package().to_owned(),
        enums: &mut file.enum_type,
        fields: file.extension.iter_mut().collect(),
    }];
    let mut open: Vec<_> = file.message_type.iter_mut().map(|it| (0, it)).collect();
    while let Some((parent, message)) = open.pop() {
        let name = join(&scopes[parent].name, message.name());
        open.extend(message.nested_type.iter_mut().map(|it| (scopes.len(), it)));
        scopes.push(Scope {
            name,
            enums: &mut message.enum_type,
            fields: message.field.iter_mut().chain(&mut message.extension).collect(),
        });
    }
    scopes
}

pub(super) fn join(scope: &str, name: &str) -> String {
    match scope {
        "" => name.to_owned(),
        _ => format!("{scope}.{name}"),
    }
}

/// The full names of the messages and enums.
pub(super) fn defined(file: &mut FileDescriptorProto) -> Result<HashSet<String>, String> {
    let scopes = scopes(file);
    let messages = scopes.iter().skip(1).map(|scope| scope.name.clone());
    let enums = scopes
        .iter()
        .flat_map(|scope| scope.enums.iter().map(|it| join(&scope.name, it.name())));
    let mut names = HashSet::new();
    match messages.chain(enums).find_map(|name| names.replace(name)) {
        Some(name) => Err(format!("name '{name}' is defined twice")),
        None => Ok(names),
    }
}

/// Replaces each type name that the file uses by `resolve(scope, name)`.
pub(super) fn replace_used(
    file: &mut FileDescriptorProto,
    mut resolve: impl FnMut(&str, &str) -> Result<String, String>,
) -> Result<(), String> {
    let mut replace = |scope: &str, names: [&mut Option<String>; 2]| {
        let mut names = names.into_iter().flatten().filter(|name| !name.is_empty());
        names.try_for_each(|name| resolve(scope, name).map(|full| *name = full))
    };
    for scope in scopes(file) {
        for field in scope.fields {
            replace(&scope.name, [&mut field.type_name, &mut field.extendee])?;
        }
    }
    let package = file.package().to_owned();
    let mut methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    methods.try_for_each(|it| replace(&package, [&mut it.input_type, &mut it.output_type]))
}

/// The full names that a name may stand for, the innermost first.
pub(super) fn candidates(scope: &str, name: &str) -> impl Iterator<Item = String> {
    let (scope, name) = name.strip_prefix('.').map_or((scope, name), |full| ("", full));
    let outer = scope.rmatch_indices('.').map(|(dot, _)| &scope[..dot]);
    [scope]
        .into_iter()
        .chain(outer)
        .chain([""])
        .map(move |scope| join(scope, name))
}

/// The path of the file that defines a message or an enum.
pub(super) fn file_of(pool: &DescriptorPool, full_name: &str) -> Option<String> {
    let file = match pool.get_message_by_name(full_name) {
        Some(message) => message.parent_file(),
        None => pool.get_enum_by_name(full_name)?.parent_file(),
    };
    Some(file.name().to_owned())
}

/// Gives a file the full type names of its linked form.
pub(super) fn resolve_file(file: &mut FileDescriptorProto, linked: &FileDescriptorProto) {
    resolve_fields(&mut file.extension, &linked.extension);
    resolve_messages(&mut file.message_type, &linked.message_type);
    let methods = file.service.iter_mut().flat_map(|service| &mut service.method);
    for (method, linked) in methods.zip(linked.service.iter().flat_map(|service| &service.method)) {
        method.input_type.clone_from(&linked.input_type);
        method.output_type.clone_from(&linked.output_type);
    }
}

fn resolve_messages(messages: &mut [DescriptorProto], linked: &[DescriptorProto]) {
    for (message, linked) in messages.iter_mut().zip(linked) {
        resolve_fields(&mut message.field, &linked.field);
        resolve_fields(&mut message.extension, &linked.extension);
        resolve_messages(&mut message.nested_type, &linked.nested_type);
    }
}

fn resolve_fields(fields: &mut [FieldDescriptorProto], linked: &[FieldDescriptorProto]) {
    // A stored file may have fields that were not linked.
    let mut all = linked.iter().peekable();
    for field in fields {
        let Some(linked) = all.next_if(|it| it.number == field.number) else {
            continue;
        };
        field.r#type = linked.r#type;
        field.type_name = linked.type_name.as_deref().map(super::lenient::declared_name);
        field.extendee.clone_from(&linked.extendee);
    }
}
