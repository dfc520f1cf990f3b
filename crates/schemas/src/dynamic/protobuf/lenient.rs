//! Makes a file fit for linking that breaks only rules which no record depends on. What is stored and shown stays as it was.

use std::collections::{HashMap, HashSet};

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FileDescriptorProto,
};

use super::names::{self, join};

/// Compilers keep these numbers for themselves. Such a field is passed over as an unknown one.
const FORBIDDEN: std::ops::Range<i32> = 19_000..20_000;

/// For stored files only.
pub(super) fn excuse(file: &mut FileDescriptorProto) {
    let enums: fn(&mut EnumDescriptorProto) = match file.syntax() {
        "proto3" => |it| {
            add_zero(it);
            excuse_enum(it);
        },
        _ => excuse_enum,
    };
    file.enum_type.iter_mut().for_each(enums);
    let mut open: Vec<&mut DescriptorProto> = file.message_type.iter_mut().collect();
    while let Some(message) = open.pop() {
        message.reserved_range.clear();
        let mut numbers = HashSet::new();
        message
            .field
            .retain(|it| !FORBIDDEN.contains(&it.number()) && numbers.insert(it.number()));
        message.enum_type.iter_mut().for_each(enums);
        open.extend(&mut message.nested_type);
    }
}

fn excuse_enum(of: &mut EnumDescriptorProto) {
    of.reserved_range.clear();
    of.options.get_or_insert_default().allow_alias = Some(true);
}

fn add_zero(of: &mut EnumDescriptorProto) {
    if !of.value.is_empty() && of.value.iter().all(|it| it.number() != 0) {
        of.value.push(EnumValueDescriptorProto {
            name: Some(format!("{}_UNNAMED_0", of.name())),
            number: Some(0),
            options: None,
        });
    }
}

/// Normalization puts negative values before the zero with which an enum of proto3 must begin.
pub(super) fn put_zeros_first(file: &mut FileDescriptorProto) {
    if file.syntax() == "proto3" {
        for of in names::scopes(file).into_iter().flat_map(|scope| scope.enums) {
            of.value.sort_by_key(|it| it.number() != 0);
        }
    }
}

/// Tells apart fields such as `user_id` and `userId`. Those that would share a JSON name go by their own names instead.
pub(super) fn separate_fields(file: &mut FileDescriptorProto) {
    let is_proto3 = file.syntax() == "proto3";
    for mut scope in names::scopes(file) {
        scope.fields.retain(|it| it.extendee.is_none());
        let json_names = scope
            .fields
            .iter()
            .map(|it| it.json_name.clone().unwrap_or_else(|| camel_case(it.name())));
        let json_names: Vec<_> = json_names.collect();
        let (mut uses, mut folded) = (HashMap::<_, usize>::new(), HashSet::new());
        json_names
            .iter()
            .for_each(|name| *uses.entry(name).or_default() += 1);
        for (field, json_name) in scope.fields.into_iter().zip(&json_names) {
            let name = field.name().to_owned();
            if is_proto3 && !folded.insert(name.replace('_', "").to_lowercase()) {
                field.name = Some(format!("{name}${}", field.number()));
            }
            field.json_name = Some(if uses[json_name] > 1 {
                name
            } else {
                json_name.clone()
            });
        }
    }
}

fn camel_case(name: &str) -> String {
    let before = [' '].into_iter().chain(name.chars());
    let letters = name.chars().zip(before).filter(|(letter, _)| *letter != '_');
    letters
        .map(|(letter, before)| {
            if before == '_' {
                letter.to_ascii_uppercase()
            } else {
                letter
            }
        })
        .collect()
}

/// Java scopes a symbol to its enum, and the linker to what surrounds the enum. So an enum with a symbol that is taken is
/// linked as a file of its own, in the package `$N.SCOPE`.
#[derive(Default)]
pub(super) struct Symbols {
    taken: HashSet<String>,
    moves: usize,
    /// The linked name of each such enum, by its declared name.
    pub(super) moved: HashMap<String, String>,
}

impl Symbols {
    /// Takes those enums out of a file that defines `types`, and returns their files.
    pub(super) fn separate(
        &mut self,
        file: &mut FileDescriptorProto,
        types: &HashSet<String>,
    ) -> Vec<FileDescriptorProto> {
        let (mut files, syntax) = (Vec::new(), file.syntax.clone());
        self.taken.extend(types.iter().cloned());
        for scope in names::scopes(file).into_iter().filter(|it| !it.enums.is_empty()) {
            self.taken
                .extend(scope.fields.iter().map(|it| join(&scope.name, it.name())));
            for of in std::mem::take(scope.enums) {
                let symbols: Vec<_> = of.value.iter().map(|it| join(&scope.name, it.name())).collect();
                if !symbols.iter().any(|it| self.taken.contains(it)) {
                    self.taken.extend(symbols);
                    scope.enums.push(of);
                    continue;
                }
                self.moves += 1;
                let package = format!("${}.{}", self.moves, scope.name)
                    .trim_end_matches('.')
                    .to_owned();
                self.moved
                    .insert(join(&scope.name, of.name()), join(&package, of.name()));
                files.push(FileDescriptorProto {
                    name: Some(format!("${}", self.moves)),
                    package: Some(package),
                    enum_type: vec![of],
                    syntax: syntax.clone(),
                    ..FileDescriptorProto::default()
                });
            }
        }
        files
    }
}

/// A linked type name without the package that [`Symbols`] has put before it.
pub(super) fn declared_name(linked: &str) -> String {
    let moved = linked.strip_prefix(".$");
    moved
        .map_or(linked, |it| {
            it.trim_start_matches(|digit: char| digit.is_ascii_digit())
        })
        .to_owned()
}
