//! Options between their two forms: words in a text, and fields in a descriptor. As in Confluent's registry, an option that
//! nobody declares is no fault.

use prost::Message;
use prost_reflect::prost_types::uninterpreted_option::NamePart;
use prost_reflect::prost_types::{FileDescriptorProto, UninterpretedOption};
use prost_reflect::{
    DescriptorPool, DynamicMessage, ExtensionDescriptor, Kind, MessageDescriptor, ReflectMessage, Value,
};

use super::values::Literal;

const UNINTERPRETED: u32 = 999;
const UTF8_VALIDATION: &str = "google.protobuf.FeatureSet.Utf8Validation";
const NAME_PARTS_MAX: usize = 8;
/// No scope has a longer name, so none is searched for one.
const NAME_BYTES_MAX: usize = 512;

/// What becomes of an option that cannot be interpreted.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Unknown {
    Kept,
    Dropped,
}

/// An option as a text has it.
pub(super) struct Setting {
    pub(super) name: Vec<NamePart>,
    pub(super) value: Literal,
}

impl Setting {
    fn of(option: &DynamicMessage) -> Option<Setting> {
        let option: UninterpretedOption = option.transcode_to().ok()?;
        let value = Literal::of(&option).ok()?;
        (!option.name.is_empty()).then_some(Setting {
            name: option.name,
            value,
        })
    }

    /// The first part of its name.
    pub(super) fn head(&self) -> &str {
        &self.name[0].name_part
    }

    /// Moves all but `kept` parts of the name into the value: `(a).b = 1` becomes `(a) = { b: 1 }`.
    pub(super) fn nested(mut self, kept: usize) -> Setting {
        if self.name.len() <= NAME_PARTS_MAX {
            for part in self.name.split_off(kept).into_iter().rev() {
                let name = match part.is_extension {
                    true => format!("[{}]", part.name_part),
                    false => part.name_part,
                };
                self.value = Literal::Fields(vec![(name, self.value)]);
            }
        }
        self
    }
}

/// A file for printing, with `change(options, scope)` applied to the uninterpreted options of each of its parts.
pub(super) fn rewritten(
    file: &FileDescriptorProto,
    change: impl Fn(Vec<Setting>, &str) -> Vec<Setting>,
) -> Result<FileDescriptorProto, String> {
    let mut whole = DynamicMessage::new(file.descriptor());
    whole.transcode_from(file).map_err(|error| error.to_string())?;
    each(&mut whole, file.package(), &mut |options, scope| {
        let all = take_uninterpreted(options);
        let all = all.iter().filter_map(|it| Setting::of(it.as_message()?));
        let changed = change(all.collect(), scope)
            .into_iter()
            .map(|Setting { name, value }| UninterpretedOption {
                name,
                identifier_value: Some(value.print_outermost()),
                ..UninterpretedOption::default()
            });
        let changed = changed.map(|it| Value::Message(it.transcode_to_dynamic()));
        if let Some(list) = options.get_field_by_number_mut(UNINTERPRETED) {
            *list = Value::List(changed.collect());
        }
    });
    whole.transcode_to().map_err(|error| error.to_string())
}

/// Calls `change` with the options of each part of a descriptor, and the full name of that part.
fn each(part: &mut DynamicMessage, scope: &str, change: &mut dyn FnMut(&mut DynamicMessage, &str)) {
    for (field, value) in part.fields_mut() {
        match value {
            Value::Message(options) if field.name() == "options" => change(options, scope),
            Value::List(parts) => {
                for part in parts.iter_mut().filter_map(Value::as_message_mut) {
                    let name = part.get_field_by_name("name");
                    let scope = format!(
                        "{scope}.{}",
                        name.as_ref().and_then(|name| name.as_str()).unwrap_or_default()
                    );
                    each(part, scope.trim_matches('.'), change);
                }
            }
            _ => {}
        }
    }
}

fn take_uninterpreted(options: &mut DynamicMessage) -> Vec<Value> {
    match options.take_field_by_number(UNINTERPRETED) {
        Some(Value::List(all)) => all,
        _ => Vec::new(),
    }
}

/// A descriptor with all its options uninterpreted, as the parser gives those of a text.
pub(super) fn spelled(mut file: DynamicMessage) -> Result<FileDescriptorProto, String> {
    each(&mut file, "", &mut |options, _| {
        let mut all = take_uninterpreted(options);
        let of = options.descriptor();
        let Some(Kind::Message(of_option)) = of.get_field(UNINTERPRETED).map(|field| field.kind()) else {
            return;
        };
        // Confluent's order is that of the declarations, not of the numbers.
        let (mut fields, declared) = (fields_of(options), &of.descriptor_proto().field);
        fields.sort_by_key(|(name, _)| {
            declared
                .iter()
                .position(|it| it.name() == name)
                .unwrap_or(usize::MAX)
        });
        for (name, value) in fields {
            for value in value.into_items() {
                let bytes = spell(&name, &value).encode_to_vec();
                all.extend(DynamicMessage::decode(of_option.clone(), &bytes[..]).map(Value::Message));
            }
        }
        *options = DynamicMessage::new(of);
        options.set_field_by_number(UNINTERPRETED, Value::List(all));
    });
    file.transcode_to().map_err(|error| error.to_string())
}

/// The value is printed already, and stands where a name would.
fn spell(name: &str, value: &Literal) -> UninterpretedOption {
    let name_part = name.trim_matches(['[', ']']).to_owned();
    UninterpretedOption {
        name: vec![NamePart {
            name_part,
            is_extension: name.starts_with('['),
        }],
        identifier_value: Some(value.print()),
        ..UninterpretedOption::default()
    }
}

fn fields_of(message: &DynamicMessage) -> Vec<(String, Literal)> {
    let own = message
        .fields()
        .map(|(field, value)| (field.name().to_owned(), literal(value, &field.kind())));
    let extended = message.extensions();
    own.chain(
        extended.map(|(field, value)| (format!("[{}]", field.full_name()), literal(value, &field.kind()))),
    )
    .collect()
}

fn literal(value: &Value, kind: &Kind) -> Literal {
    Literal::Word(match value {
        Value::Bool(value) => value.to_string(),
        Value::I32(number) => number.to_string(),
        Value::I64(number) => number.to_string(),
        Value::U32(number) => number.to_string(),
        Value::U64(number) => number.to_string(),
        Value::F32(number) => format!("{number:?}").to_lowercase(),
        Value::F64(number) => format!("{number:?}").to_lowercase(),
        // The library's `descriptor.proto` is older than this number.
        Value::EnumNumber(3) if kind.as_enum().is_some_and(|of| of.full_name() == UTF8_VALIDATION) => {
            "NONE".to_owned()
        }
        Value::EnumNumber(number) => match kind.as_enum().and_then(|of| of.get_value(*number)) {
            Some(symbol) => symbol.name().to_owned(),
            None => number.to_string(),
        },
        Value::String(text) => return Literal::Quoted(text.clone().into()),
        Value::Bytes(bytes) => return Literal::Quoted(bytes.to_vec()),
        Value::Message(message) => return Literal::Fields(fields_of(message)),
        Value::List(items) => return Literal::List(items.iter().map(|item| literal(item, kind)).collect()),
        Value::Map(entries) => {
            let of = kind
                .as_message()
                .map_or(Kind::Bytes, |entry| entry.map_entry_value_field().kind());
            let mut entries: Vec<_> = entries.iter().collect();
            entries.sort_by_key(|(key, _)| *key);
            let entries = entries.into_iter().map(|(key, value)| {
                let mut entry = vec![
                    ("key".to_owned(), literal(&key.clone().into(), &Kind::Bytes)),
                    ("value".to_owned(), literal(value, &of)),
                ];
                // Confluent prints the parameters of a decimal with the value first.
                let is_meta = kind
                    .as_message()
                    .is_some_and(|it| it.package_name() == "confluent");
                if is_meta && matches!(key.as_str(), Some("precision" | "scale")) {
                    entry.reverse();
                }
                Literal::Fields(entry)
            });
            return Literal::List(entries.collect());
        }
    })
}

/// Turns the uninterpreted options of a descriptor into fields.
pub(super) fn interpret(file: &mut DynamicMessage, package: &str, unknown: Unknown) {
    each(file, package, &mut |options, scope| {
        let mut left = take_uninterpreted(options);
        left.retain(|option| {
            let bytes = option
                .as_message()
                .and_then(|option| encoded(option, &options.descriptor(), scope));
            bytes.is_none_or(|bytes| options.merge(&bytes[..]).is_err()) && unknown == Unknown::Kept
        });
        let _ = options.try_set_field_by_number(UNINTERPRETED, Value::List(left));
    });
}

/// One option as the bytes of a message of options: those merge as options do.
fn encoded(option: &DynamicMessage, of: &MessageDescriptor, scope: &str) -> Option<Vec<u8>> {
    let nested = Some(Setting::of(option)?.nested(0)).filter(|it| it.name.is_empty())?;
    Some(message(nested.value, of, scope)?.encode_to_vec())
}

pub(super) fn extension(pool: &DescriptorPool, name: &str, mut scope: &str) -> Option<ExtensionDescriptor> {
    let found = loop {
        if scope.is_empty() || name.len() > NAME_BYTES_MAX || name.starts_with('.') {
            break pool.get_extension_by_name(name.trim_start_matches('.'))?;
        }
        match pool.get_extension_by_name(&format!("{scope}.{name}")) {
            Some(found) => break found,
            None => scope = scope.rsplit_once('.').map_or("", |(outer, _)| outer),
        }
    };
    Some(found)
}

fn message(value: Literal, of: &MessageDescriptor, scope: &str) -> Option<DynamicMessage> {
    let Literal::Fields(fields) = value else {
        return None;
    };
    let mut message = DynamicMessage::new(of.clone());
    for (name, given) in fields {
        let (kind, slot) = match name.strip_prefix('[') {
            Some(name) => {
                let field = extension(of.parent_pool(), name.trim_end_matches(']'), scope);
                let field = field.filter(|it| it.containing_message() == *of)?;
                (field.kind(), message.get_extension_mut(&field))
            }
            None => {
                let field = of.get_field_by_name(&name)?;
                (field.kind(), message.get_field_mut(&field))
            }
        };
        for item in given.into_items() {
            match (&mut *slot, value_of(item, &kind, scope)?) {
                (Value::List(items), item) => items.push(item),
                (Value::Map(entries), Value::Message(entry)) => {
                    let part = |number| Some(entry.get_field_by_number(number)?.into_owned());
                    entries.insert(part(1)?.into_map_key()?, part(2)?);
                }
                // Confluent's normal form lists the parts of one message.
                (Value::Message(whole), Value::Message(part)) => {
                    whole.merge(&part.encode_to_vec()[..]).ok()?
                }
                (slot, item) => *slot = item,
            }
        }
    }
    Some(message)
}

fn value_of(given: Literal, kind: &Kind, scope: &str) -> Option<Value> {
    Some(match (kind, given) {
        (Kind::Message(of), given) => Value::Message(message(given, of, scope)?),
        (Kind::String, Literal::Quoted(bytes)) => Value::String(String::from_utf8(bytes).ok()?),
        (Kind::Bytes, Literal::Quoted(bytes)) => Value::Bytes(bytes.into()),
        (_, Literal::Word(word)) => match kind {
            Kind::Bool => Value::Bool(word.to_lowercase().parse().ok()?),
            Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => Value::I32(word.parse().ok()?),
            Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => Value::I64(word.parse().ok()?),
            Kind::Uint32 | Kind::Fixed32 => Value::U32(word.parse().ok()?),
            Kind::Uint64 | Kind::Fixed64 => Value::U64(word.parse().ok()?),
            Kind::Float => Value::F32(word.parse().ok()?),
            Kind::Double => Value::F64(word.parse().ok()?),
            Kind::Enum(of) => Value::EnumNumber(
                of.get_value_by_name(&word)
                    .map(|it| it.number())
                    .or(word.parse().ok())?,
            ),
            _ => return None,
        },
        _ => return None,
    })
}
