//! Makes a file fit for linking that breaks only rules which no record depends on. What is stored and shown stays as it was.

use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumValueDescriptorProto, FileDescriptorProto,
};

/// Compilers keep these numbers for themselves. Such a field is passed over as an unknown one.
const FORBIDDEN: std::ops::Range<i32> = 19_000..20_000;

pub(super) fn excuse(file: &mut FileDescriptorProto) {
    let enums: fn(&mut EnumDescriptorProto) = match file.syntax() {
        "proto3" => |it| {
            begin_with_zero(it);
            excuse_enum(it);
        },
        _ => excuse_enum,
    };
    file.enum_type.iter_mut().for_each(enums);
    let mut open: Vec<&mut DescriptorProto> = file.message_type.iter_mut().collect();
    while let Some(message) = open.pop() {
        message.reserved_range.clear();
        message.field.retain(|it| !FORBIDDEN.contains(&it.number()));
        message.enum_type.iter_mut().for_each(enums);
        open.extend(&mut message.nested_type);
    }
}

fn excuse_enum(of: &mut EnumDescriptorProto) {
    of.reserved_range.clear();
    of.options.get_or_insert_default().allow_alias = Some(true);
}

fn begin_with_zero(of: &mut EnumDescriptorProto) {
    match of.value.iter().position(|it| it.number() == 0) {
        Some(at) => of.value[..=at].rotate_right(1),
        None if of.value.is_empty() => {}
        None => {
            let zero = EnumValueDescriptorProto {
                name: Some(format!("{}_UNNAMED_0", of.name())),
                number: Some(0),
                options: None,
            };
            of.value.insert(0, zero);
        }
    }
}
