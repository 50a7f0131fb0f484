//! Reads the modules of the client and of `ticketrail-api`, and finds what a path in them means.

use std::collections::BTreeMap;

use quote::ToTokens;
use syn::{Attribute, Item, ItemMacro, UseTree, Visibility};

pub(crate) const CLIENT: &str = "ticketrail_client";
const API: &str = "ticketrail_api";
pub(crate) const GENERATED: &str = "ticketrail_api::v1::";

/// Returns the text of a file, by its path in the repository.
pub(crate) type Sources<'a> = &'a dyn Fn(&str) -> Option<String>;

#[derive(Default)]
pub(crate) struct Modules {
    /// The items of each module, by its full path. Those of tests are left out.
    pub(crate) items: BTreeMap<String, Vec<Item>>,
    /// Whether an item is `pub`, by the full path of its definition.
    pub(crate) defined: BTreeMap<String, bool>,
    /// What each `use` brings in, by the full path that it gives it.
    pub(crate) imports: BTreeMap<String, Import>,
}

pub(crate) struct Import {
    pub(crate) is_public: bool,
    /// The path as it is written in the source.
    path: Vec<String>,
}

impl Modules {
    pub(crate) fn read(sources: Sources) -> Self {
        let mut modules = Self::default();
        for (name, folder) in [(CLIENT, "crates/client/src"), (API, "crates/api/src")] {
            let items = parse(sources, &[format!("{folder}/lib.rs")]);
            modules.add(sources, name, folder, items);
        }
        modules
    }

    /// The full path of the definition that a path means in a module. One of another crate is followed only to that crate.
    pub(crate) fn resolve(&self, module: &str, path: &[String]) -> String {
        let mut found = module.to_owned();
        for (position, name) in path.iter().enumerate() {
            let inside = format!("{found}::{name}");
            let import = self.imports.get(&inside);
            found = match (name.as_str(), import) {
                ("crate", _) => module.split("::").next().unwrap().to_owned(),
                ("self", _) => found,
                ("super", _) => parent(&found).to_owned(),
                _ if self.defined.contains_key(&inside) => inside,
                (_, Some(import)) if import.path[0] == *name => import.path.join("::"),
                (_, Some(import)) => self.resolve(&found, &import.path),
                _ if position == 0 => name.clone(),
                _ => inside,
            };
        }
        found
    }

    fn add(&mut self, sources: Sources, module: &str, folder: &str, items: Vec<Item>) {
        for mut item in items {
            if let Item::Macro(call) = &item {
                let expanded = self.expand(sources, module, call);
                self.add(sources, module, folder, expanded);
            }
            if let Some((name, visibility, attributes)) = definition(&item) {
                if has(attributes, "cfg", "test") {
                    continue;
                }
                let is_public = is_public(visibility, attributes);
                self.defined.insert(format!("{module}::{name}"), is_public);
            }
            match &mut item {
                Item::Mod(child) => {
                    let folder = format!("{folder}/{}", child.ident);
                    let items = match child.content.take() {
                        Some((_, items)) => items,
                        None => parse(
                            sources,
                            &[format!("{folder}.rs"), format!("{folder}/mod.rs")],
                        ),
                    };
                    self.add(
                        sources,
                        &format!("{module}::{}", child.ident),
                        &folder,
                        items,
                    );
                }
                Item::Use(import) => {
                    let is_public = is_public(&import.vis, &import.attrs);
                    self.import(module, is_public, &[], &import.tree);
                }
                _ => self.items.entry(module.to_owned()).or_default().push(item),
            }
        }
    }

    fn import(&mut self, module: &str, is_public: bool, before: &[String], tree: &UseTree) {
        let then = |name: &syn::Ident| [before, &[name.to_string()]].concat();
        let (name, path) = match tree {
            UseTree::Path(step) => {
                return self.import(module, is_public, &then(&step.ident), &step.tree);
            }
            UseTree::Group(group) => {
                return (group.items.iter())
                    .for_each(|tree| self.import(module, is_public, before, tree));
            }
            UseTree::Glob(_) => {
                return assert!(!is_public, "{module}: name what `pub use` exports");
            }
            UseTree::Name(last) if last.ident == "self" => {
                (before[before.len() - 1].clone(), before.to_vec())
            }
            UseTree::Name(last) => (last.ident.to_string(), then(&last.ident)),
            UseTree::Rename(last) => (last.rename.to_string(), then(&last.ident)),
        };
        self.imports
            .insert(format!("{module}::{name}"), Import { is_public, path });
    }

    /// The two macros that make public items: the `include!` of the generated code, and `reasons!`.
    fn expand(&self, sources: Sources, module: &str, call: &ItemMacro) -> Vec<Item> {
        if call.mac.path.is_ident("include") {
            let file = call.mac.parse_body::<syn::LitStr>().unwrap().value();
            return parse(sources, &[format!("crates/api/src/{file}")]);
        }
        if !call.mac.path.is_ident("reasons") {
            return Vec::new();
        }
        let rule = self.items[module].iter().find_map(|item| match item {
            Item::Macro(rules) if rules.ident.as_ref()? == "reasons" => {
                Some(rules.mac.tokens.to_string())
            }
            _ => None,
        });
        let rule = without_repetitions(&rule.unwrap());
        let body = rule.split_once("=>").unwrap().1.trim_end_matches(';');
        let body: syn::Block = syn::parse_str(body).unwrap();
        // Each row is `Name = "WORD" => Code,`.
        let tokens: Vec<_> = call
            .mac
            .tokens
            .clone()
            .into_iter()
            .map(|token| token.to_string())
            .collect();
        let rows = tokens
            .windows(3)
            .filter(|row| row[1] == "=" && row[2].starts_with('"'));
        let mut variants = rows.map(|row| syn::parse_str::<syn::Variant>(&row[0]).unwrap());
        let items = body.stmts.iter().map(|item| {
            let mut item = syn::parse2(item.to_token_stream()).unwrap();
            if let Item::Enum(reason) = &mut item {
                reason.variants.extend(&mut variants);
            }
            item
        });
        items.collect()
    }
}

/// The name, visibility and attributes of an item that has a name.
pub(crate) fn definition(item: &Item) -> Option<(&syn::Ident, &Visibility, &[Attribute])> {
    Some(match item {
        Item::Const(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Enum(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Fn(item) => (&item.sig.ident, &item.vis, &item.attrs),
        Item::Mod(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Static(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Struct(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Trait(item) => (&item.ident, &item.vis, &item.attrs),
        Item::Type(item) => (&item.ident, &item.vis, &item.attrs),
        _ => return None,
    })
}

/// What is `#[doc(hidden)]` is not promised.
pub(crate) fn is_public(visibility: &Visibility, attributes: &[Attribute]) -> bool {
    let is_for_all = !has(attributes, "doc", "hidden") && !has(attributes, "cfg", "test");
    matches!(visibility, Visibility::Public(_)) && is_for_all
}

/// Whether there is an attribute `#[name(... word ...)]`.
pub(crate) fn has(attributes: &[Attribute], name: &str, word: &str) -> bool {
    let mut lists = attributes
        .iter()
        .filter_map(|one| one.meta.require_list().ok());
    lists.any(|list| list.path.is_ident(name) && list.tokens.to_string().contains(word))
}

pub(crate) fn parent(path: &str) -> &str {
    path.rsplit_once("::").map_or("", |(parent, _)| parent)
}

/// The items of the first of these files that exists.
fn parse(sources: Sources, files: &[String]) -> Vec<Item> {
    let text = files.iter().find_map(|file| sources(file));
    let text = text.unwrap_or_else(|| panic!("none of {files:?} exists"));
    syn::parse_file(&text).unwrap().items
}

/// The text of a macro without each `$(...)*`.
fn without_repetitions(mut rule: &str) -> String {
    let mut kept = String::new();
    while let Some((before, repeated)) = rule.split_once("$ (") {
        kept += before;
        let mut depth = 1;
        let end = repeated.find(|letter| {
            depth += i32::from(letter == '(') - i32::from(letter == ')');
            depth == 0
        });
        rule = repeated[end.unwrap()..].trim_start_matches([')', ' ']);
        rule = rule.strip_prefix('*').unwrap();
    }
    kept + rule
}
