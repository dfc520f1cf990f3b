//! Links a file with what it imports. As in Confluent's registry, an import may be missing, and a type may come from any
//! reference or built-in file without one.
//!
//! The library that links trusts its input: it is given no cycle, no public import, no entry of a map that is none, and
//! no option that it would have to interpret.

use std::collections::{BTreeSet, HashMap, HashSet};

use prost_reflect::DescriptorPool;
use prost_reflect::prost_types::field_descriptor_proto::{Label, Type};
use prost_reflect::prost_types::{
    DescriptorProto, EnumDescriptorProto, EnumOptions, FieldDescriptorProto, FieldOptions,
    FileDescriptorProto, MessageOptions, UninterpretedOption,
};

use super::file::parse;
use super::lenient::{self, Symbols, excuse};
use super::tokens::NESTING_MAX;
use super::{built_in, names};
use crate::dynamic::{Budget, NAME_BYTES_MAX};
use crate::protobuf::copy_file;

/// How long a chain of imports may be.
const CHAIN_MAX: usize = 64;
/// Each field and each value of an enum is held against each range.
const RANGES_MAX: usize = 1000;
/// How many enclosing scopes a name is searched in without charge.
const FREE_SCOPES: usize = 32;
/// About what linking takes for each thing that has a name.
const DEFINITION_BYTES: usize = 1000;

pub(super) struct Linker<'a> {
    /// Each comes after those that it refers to.
    references: &'a [(String, String)],
    pub(super) texts: HashMap<&'a str, &'a str>,
    pub(super) pool: DescriptorPool,
    /// What each file imports publicly, directly or not; nothing while it is being linked.
    exported: HashMap<String, Option<BTreeSet<String>>>,
    symbols: Symbols,
    /// The files whose types the outermost one uses without importing them.
    pub(super) implied_imports: BTreeSet<String>,
    pub(super) budget: Budget,
}

/// A file whose type names are being resolved.
struct Importer<'a> {
    path: &'a str,
    depth: usize,
    types: HashSet<String>,
    visible: BTreeSet<String>,
    /// The first of its imports that is nowhere to be found.
    missing: Option<String>,
}

impl<'a> Linker<'a> {
    pub(super) fn new(references: &'a [(String, String)]) -> Self {
        Linker {
            references,
            texts: references
                .iter()
                .map(|(name, text)| (name.as_str(), text.as_str()))
                .collect(),
            pool: DescriptorPool::new(),
            exported: HashMap::new(),
            symbols: Symbols::default(),
            implied_imports: BTreeSet::new(),
            budget: Budget(Budget::MOST),
        }
    }

    /// Gives the files that importing this one makes visible beside it.
    fn import(&mut self, name: &str, depth: usize) -> Result<BTreeSet<String>, String> {
        if let Some(known) = self.exported.get(name) {
            return known.clone().ok_or_else(|| format!("`{name}` imports itself"));
        }
        let known = name
            .starts_with("google/protobuf/")
            .then(|| DescriptorPool::global().get_file_by_name(name));
        if let Some(file) = known.flatten() {
            return copy_file(&mut self.pool, &file).map(|()| BTreeSet::new());
        }
        if depth > CHAIN_MAX {
            return Err(format!("import depth exceeds the limit of {CHAIN_MAX}"));
        }
        let built_in = built_in::text(name);
        let Some(text) = self.texts.get(name).copied().or(built_in.as_deref()) else {
            return Ok(BTreeSet::new());
        };
        let (mut file, _) = parse(name, text).map_err(|error| format!("`{name}`: {error}"))?;
        excuse(&mut file);
        self.link(name, file, depth)
    }

    pub(super) fn link(
        &mut self,
        name: &str,
        mut file: FileDescriptorProto,
        depth: usize,
    ) -> Result<BTreeSet<String>, String> {
        self.exported.insert(name.to_owned(), None);
        self.strip_file(&mut file)?;
        let public: BTreeSet<i32> = std::mem::take(&mut file.public_dependency).into_iter().collect();
        let mut exported = BTreeSet::new();
        let mut importer = Importer {
            path: name,
            depth,
            types: names::defined(&mut file)?,
            visible: BTreeSet::new(),
            missing: None,
        };
        for (index, import) in (0..).zip(&file.dependency) {
            let mut brought = self.import(import, depth + 1)?;
            if self.pool.get_file_by_name(import).is_none() {
                importer.missing.get_or_insert_with(|| import.clone());
                continue;
            }
            brought.insert(import.clone());
            self.budget
                .spend(brought.iter().map(|name| 100 + 2 * name.len()).sum())?;
            if public.contains(&index) {
                exported.extend(brought.iter().cloned());
            }
            importer.visible.extend(brought);
        }
        lenient::put_zeros_first(&mut file);
        lenient::separate_fields(&mut file);
        let enums = self.symbols.separate(&mut file, &importer.types);
        self.budget.spend(
            enums
                .iter()
                .map(|it| DEFINITION_BYTES * (2 + it.package().matches('.').count()))
                .sum(),
        )?;
        self.pool
            .add_file_descriptor_protos(enums)
            .map_err(|error| error.to_string())?;
        let mut used = BTreeSet::new();
        names::replace_used(&mut file, |scope, name| {
            let full_name = self.resolve(&importer, scope, name)?;
            let linked = self.symbols.moved.get(&full_name).unwrap_or(&full_name);
            used.extend(names::file_of(&self.pool, linked));
            Ok(format!(".{linked}"))
        })?;
        self.implied_imports = &used - &importer.visible;
        self.implied_imports.retain(|path| !path.starts_with('$'));
        file.dependency = used.union(&importer.visible).cloned().collect();
        file.weak_dependency.clear();
        file.name = Some(name.to_owned());
        self.pool
            .add_file_descriptor_proto(file)
            .map_err(|error| error.to_string())?;
        self.exported.insert(name.to_owned(), Some(exported.clone()));
        Ok(exported)
    }

    /// The full name of a type. What a compiler would find comes first.
    fn resolve(&mut self, importer: &Importer<'_>, scope: &str, name: &str) -> Result<String, String> {
        if name.len() > NAME_BYTES_MAX {
            return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
        }
        // Each enclosing scope is searched, which only an unusually deep one makes costly.
        self.budget
            .spend(scope.matches('.').count().saturating_sub(FREE_SCOPES) * scope.len())?;
        let find = |linker: &Self, counts: &dyn Fn(String) -> bool| {
            names::candidates(scope, name).find(|it| {
                importer.types.contains(it)
                    || linker.symbols.moved.contains_key(it)
                    || names::file_of(&linker.pool, it).is_some_and(counts)
            })
        };
        let imported = find(self, &|path| importer.visible.contains(&path));
        if let Some(found) = imported.or_else(|| find(self, &|_| true)) {
            return Ok(found);
        }
        for (path, _) in self
            .references
            .iter()
            .take_while(|(path, _)| path != importer.path)
        {
            if !self.exported.contains_key(path) {
                self.import(path, importer.depth + 1)?;
            }
        }
        if find(self, &|_| true).is_none()
            && let Some(path) = names::candidates(scope, name).find_map(|it| built_in::defining(&it))
        {
            self.import(&path, importer.depth + 1)?;
        }
        find(self, &|_| true).ok_or_else(|| match &importer.missing {
            Some(path) => {
                format!("name '{name}' is not defined, and the import `{path}` is not among the references")
            }
            None => format!("name '{name}' is not defined"),
        })
    }

    /// Pays for a name, and gives its full length.
    fn define(&mut self, scope: usize, name: &str) -> Result<usize, String> {
        let length = scope + 1 + name.len();
        if length > NAME_BYTES_MAX {
            return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
        }
        self.budget.spend(DEFINITION_BYTES + 4 * length).map(|()| length)
    }

    fn strip_file(&mut self, file: &mut FileDescriptorProto) -> Result<(), String> {
        let scope = self.define(0, file.package())?;
        file.options = None;
        for service in &mut file.service {
            let scope = self.define(scope, service.name())?;
            service.options = None;
            for method in &mut service.method {
                self.define(scope, method.name())?;
                method.options = None;
            }
        }
        file.extension
            .iter_mut()
            .try_for_each(|field| self.strip_field(field, scope))?;
        file.enum_type
            .iter_mut()
            .try_for_each(|it| self.strip_enum(it, scope))?;
        file.message_type
            .iter_mut()
            .try_for_each(|it| self.strip_message(it, scope, 1))
    }

    fn strip_message(
        &mut self,
        message: &mut DescriptorProto,
        scope: usize,
        depth: usize,
    ) -> Result<(), String> {
        let scope = self.define(scope, message.name())?;
        if depth > NESTING_MAX + 1
            || message.reserved_range.len() + message.extension_range.len() > RANGES_MAX
        {
            return Err(format!(
                "a message nests deeper than {NESTING_MAX}, or has more than {RANGES_MAX} ranges"
            ));
        }
        message.options = message.options.take().map(|all| MessageOptions {
            map_entry: all.map_entry.or(flag(&all.uninterpreted_option, "map_entry")),
            ..MessageOptions::default()
        });
        if message.options.as_ref().is_some_and(MessageOptions::map_entry) && !is_entry(message) {
            return Err(format!(
                "`{}` is not a valid map entry: expected a scalar key (field 1) and a value (field 2)",
                message.name()
            ));
        }
        message
            .extension_range
            .iter_mut()
            .for_each(|range| range.options = None);
        for oneof in &mut message.oneof_decl {
            self.define(scope, oneof.name())?;
            oneof.options = None;
        }
        message
            .field
            .iter_mut()
            .chain(&mut message.extension)
            .try_for_each(|field| self.strip_field(field, scope))?;
        message
            .enum_type
            .iter_mut()
            .try_for_each(|it| self.strip_enum(it, scope))?;
        message
            .nested_type
            .iter_mut()
            .try_for_each(|it| self.strip_message(it, scope, depth + 1))
    }

    fn strip_field(&mut self, field: &mut FieldDescriptorProto, scope: usize) -> Result<(), String> {
        self.define(scope, field.name())?;
        if field
            .type_name()
            .len()
            .max(field.extendee().len())
            .max(field.json_name().len())
            > NAME_BYTES_MAX
        {
            return Err(format!("a name is longer than {NAME_BYTES_MAX} bytes"));
        }
        field.options = field.options.take().map(|all| FieldOptions {
            packed: all.packed.or(flag(&all.uninterpreted_option, "packed")),
            ..FieldOptions::default()
        });
        Ok(())
    }

    fn strip_enum(&mut self, of: &mut EnumDescriptorProto, scope: usize) -> Result<(), String> {
        self.define(scope, of.name())?;
        if of.value.is_empty() || of.reserved_range.len() > RANGES_MAX {
            return Err(format!(
                "enum `{}` has no values, or more than {RANGES_MAX} reserved ranges",
                of.name()
            ));
        }
        of.options = of.options.take().map(|all| EnumOptions {
            allow_alias: all.allow_alias.or(flag(&all.uninterpreted_option, "allow_alias")),
            ..EnumOptions::default()
        });
        for value in &mut of.value {
            self.define(scope, value.name())?;
            value.options = None;
        }
        Ok(())
    }
}

fn flag(options: &[UninterpretedOption], name: &str) -> Option<bool> {
    let is_meant = |option: &&UninterpretedOption| matches!(&option.name[..], [only] if !only.is_extension && only.name_part == name);
    options.iter().find(is_meant)?.identifier_value().parse().ok()
}

fn is_entry(message: &DescriptorProto) -> bool {
    let [key, value] = &message.field[..] else {
        return false;
    };
    let is_key = key.type_name.is_none()
        && !matches!(
            key.r#type(),
            Type::Double | Type::Float | Type::Bytes | Type::Message | Type::Group | Type::Enum
        );
    let is_single =
        |field: &FieldDescriptorProto| field.label() != Label::Repeated && field.default_value.is_none();
    is_key
        && (key.number(), value.number()) == (1, 2)
        && is_single(key)
        && is_single(value)
        && value.r#type() != Type::Group
}
