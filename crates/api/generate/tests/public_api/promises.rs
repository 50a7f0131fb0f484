//! Lists what programs can rely on, one promise a line. A compatible change only adds lines.
//!
//! A line does not depend on how the sources are written: on private modules, on `use`, on the names of parameters, or on `derive`.

use std::collections::BTreeSet;

use quote::ToTokens;
use syn::punctuated::Punctuated;
use syn::visit_mut::{self, VisitMut};
use syn::{Attribute, Fields, Generics, ImplItem, Item, ItemImpl, Token, TraitItem, parse_quote};

use crate::modules::{CLIENT, GENERATED, Modules, Sources, definition, has, is_public, parent};

/// This enum gains a value with each new kind of refusal, as a generated enum does.
pub(crate) const REASON: &str = "Reason";

pub(crate) fn promises(sources: Sources) -> BTreeSet<String> {
    let modules = Modules::read(sources);
    // The lint `unreachable_pub` sees to it that programs can reach all that is `pub` in the client, if only through a signature.
    let public = modules
        .defined
        .iter()
        .filter(|(path, is_public)| **is_public && path.starts_with(CLIENT));
    let mut list = List {
        modules: &modules,
        public: public.map(|(path, _)| path.clone()).collect(),
        lines: BTreeSet::new(),
    };
    list.exports(CLIENT, CLIENT);
    for (module, items) in &modules.items {
        items
            .iter()
            .for_each(|item| list.item(module, item.clone()));
    }
    list.lines
}

struct List<'a> {
    modules: &'a Modules,
    /// The full paths of the definitions that programs can reach.
    public: BTreeSet<String>,
    lines: BTreeSet<String>,
}

impl List<'_> {
    /// Lists the paths that a program can write, below a module that it knows as `known_as`.
    fn exports(&mut self, module: &str, known_as: &str) {
        let modules = self.modules;
        let defined = modules
            .defined
            .iter()
            .map(|(path, is_public)| (path, *is_public));
        let imported = modules
            .imports
            .iter()
            .map(|(path, import)| (path, import.is_public));
        let all = defined.chain(imported);
        for (path, _) in all.filter(|(path, is_public)| *is_public && parent(path) == module) {
            let name = &path[module.len() + 2..];
            let found = modules.resolve(module, &[name.to_owned()]);
            let known_as = format!("{known_as}::{name}");
            self.lines
                .insert(format!("path {known_as} = {}", short(modules, &found)));
            if modules.items.contains_key(&found) {
                self.exports(&found, &known_as);
            }
            self.public.insert(found);
        }
    }

    fn item(&mut self, module: &str, mut item: Item) {
        if let Item::Impl(block) = item {
            return self.implementation(module, block);
        }
        let Some((name, _, attributes)) = definition(&item) else {
            return;
        };
        let path = format!("{module}::{name}");
        if !self.public.contains(&path) {
            return;
        }
        let name = short(self.modules, &path);
        let mut lines = derived(&name, attributes);
        let may_grow = path.starts_with(GENERATED) || name == REASON;
        let is_exhaustive = !is_non_exhaustive(attributes);
        self.speller(module).visit_item_mut(&mut item);
        match &item {
            Item::Struct(item) => {
                lines.push(format!("struct {name}{}", generics(&item.generics)));
                lines.extend(fields(&name, &item.fields, is_exhaustive, may_grow));
            }
            Item::Enum(item) => {
                lines.push(format!("enum {name}{}", generics(&item.generics)));
                for variant in &item.variants {
                    let name = format!("{name}::{}", variant.ident);
                    let number = variant
                        .discriminant
                        .iter()
                        .map(|(_, number)| format!(" = {}", text(number)));
                    lines.push(format!("variant {name}{}", number.collect::<String>()));
                    let mut all = variant.fields.clone();
                    all.iter_mut()
                        .for_each(|field| field.vis = parse_quote!(pub));
                    lines.extend(fields(
                        &name,
                        &all,
                        !is_non_exhaustive(&variant.attrs),
                        false,
                    ));
                }
                if is_exhaustive && !may_grow {
                    let variants = item.variants.iter().map(|variant| text(&variant.ident));
                    lines.push(format!("{name} has only the variants {}", sorted(variants)));
                }
            }
            Item::Trait(item) => {
                lines.push(format!(
                    "trait {name}{}: {}",
                    generics(&item.generics),
                    text(&item.supertraits)
                ));
                let members = item.items.iter().filter_map(member_of_trait);
                lines.extend(
                    members
                        .clone()
                        .map(|(member, _)| format!("trait {name}: {member}")),
                );
                if !may_grow {
                    let required =
                        members.filter_map(|(member, is_required)| is_required.then_some(member));
                    lines.push(format!("trait {name} requires only {}", sorted(required)));
                }
            }
            Item::Fn(item) => lines.extend(signature(&item.sig)),
            Item::Type(item) => lines.push(format!(
                "type {name}{} = {}",
                generics(&item.generics),
                text(&item.ty)
            )),
            Item::Const(item) => lines.push(format!("const {name}: {}", text(&item.ty))),
            Item::Static(item) => lines.push(format!("static {name}: {}", text(&item.ty))),
            _ => {}
        }
        self.lines.extend(lines);
    }

    fn implementation(&mut self, module: &str, mut block: ItemImpl) {
        let mut speller = self.speller(module);
        speller.visit_type_mut(&mut block.self_ty);
        speller.own_type = Some((*block.self_ty).clone());
        speller.visit_generics_mut(&mut block.generics);
        let of_trait = block.trait_.as_mut().map(|(path, _)| {
            speller.visit_path_mut(path);
            format!("{} for ", text(path.segments.last().unwrap()))
        });
        if speller.met_private || !speller.met_public || has(&block.attrs, "cfg", "test") {
            return;
        }
        block
            .items
            .iter_mut()
            .for_each(|member| speller.visit_impl_item_mut(member));

        let (generics, own_type) = (generics(&block.generics), text(&block.self_ty));
        let header = format!(
            "impl{generics} {}{own_type}",
            of_trait.as_deref().unwrap_or("")
        );
        for member in &block.items {
            let members = match member {
                ImplItem::Fn(one) if is_public(&one.vis, &one.attrs) => signature(&one.sig),
                ImplItem::Const(one) if is_public(&one.vis, &one.attrs) => {
                    vec![format!("const {}: {}", one.ident, text(&one.ty))]
                }
                ImplItem::Type(one) => vec![format!("type {} = {}", one.ident, text(&one.ty))],
                _ => Vec::new(),
            };
            self.lines
                .extend(members.iter().map(|member| format!("{header}: {member}")));
        }
        if of_trait.is_some() {
            self.lines.insert(header);
        }
    }

    fn speller<'a>(&'a self, module: &'a str) -> Speller<'a> {
        Speller {
            list: self,
            module,
            own_type: None,
            met_public: false,
            met_private: false,
        }
    }
}

/// Gives each type and parameter one spelling.
struct Speller<'a> {
    list: &'a List<'a>,
    module: &'a str,
    /// What `Self` stands for.
    own_type: Option<syn::Type>,
    met_public: bool,
    met_private: bool,
}

impl VisitMut for Speller<'_> {
    fn visit_path_mut(&mut self, path: &mut syn::Path) {
        visit_mut::visit_path_mut(self, path);
        if path.leading_colon.take().is_some() {
            return;
        }
        let modules = self.list.modules;
        let written: Vec<_> = path
            .segments
            .iter()
            .map(|step| step.ident.to_string())
            .collect();
        let found = modules.resolve(self.module, &written);
        if modules.defined.contains_key(&found) {
            self.met_public |= self.list.public.contains(&found);
            self.met_private |= !self.list.public.contains(&found);
        }
        let arguments = path.segments.pop().unwrap().arguments;
        *path = syn::parse_str(&short(modules, &found)).unwrap();
        path.segments.last_mut().unwrap().arguments = arguments;
    }

    fn visit_type_mut(&mut self, ty: &mut syn::Type) {
        match (&*ty, &self.own_type) {
            (syn::Type::Path(one), _) if one.qself.is_some() => {}
            (syn::Type::Path(one), Some(own)) if one.path.is_ident("Self") => *ty = own.clone(),
            _ => visit_mut::visit_type_mut(self, ty),
        }
    }

    fn visit_fn_arg_mut(&mut self, parameter: &mut syn::FnArg) {
        match parameter {
            syn::FnArg::Typed(one) => {
                *one.pat = parse_quote!(_);
                self.visit_type_mut(&mut one.ty);
            }
            syn::FnArg::Receiver(one) => one.mutability = None,
        }
    }

    fn visit_attribute_mut(&mut self, _: &mut Attribute) {}

    fn visit_block_mut(&mut self, _: &mut syn::Block) {}

    fn visit_expr_mut(&mut self, _: &mut syn::Expr) {}

    fn visit_visibility_mut(&mut self, _: &mut syn::Visibility) {}
}

/// The name of a definition in the list. For our own definitions, private modules are left out.
fn short(modules: &Modules, path: &str) -> String {
    match path.strip_prefix(GENERATED) {
        Some(inside) => format!("proto::{inside}"),
        None if modules.defined.contains_key(path) => path[parent(path).len() + 2..].to_owned(),
        None => path.to_owned(),
    }
}

fn derived(name: &str, attributes: &[Attribute]) -> Vec<String> {
    let lists = attributes
        .iter()
        .filter(|one| one.path().is_ident("derive"));
    let paths = lists.flat_map(|list| {
        list.parse_args_with(Punctuated::<syn::Path, Token![,]>::parse_terminated)
            .unwrap()
    });
    let mut traits: Vec<_> = paths
        .map(|path| text(path.segments.last().unwrap()))
        .collect();
    let is_of_prost = traits.iter().any(|one| one == "Message" || one == "Oneof");
    if is_of_prost && !has(attributes, "prost", "skip_debug") {
        traits.push("Debug".to_owned());
    }
    traits
        .iter()
        .map(|one| format!("impl {one} for {name}"))
        .collect()
}

/// Lists the fields of a struct or variant. A new field breaks a program that names them all, unless it was told to expect more.
fn fields(owner: &str, fields: &Fields, is_exhaustive: bool, may_grow: bool) -> Vec<String> {
    let named = fields.members().map(|name| text(&name)).zip(fields);
    let public: Vec<_> = named
        .filter(|(_, field)| is_public(&field.vis, &field.attrs))
        .collect();
    let lines = public
        .iter()
        .map(|(name, field)| format!("field {owner}.{name}: {}", text(&field.ty)));
    let mut lines: Vec<_> = lines.collect();
    if is_exhaustive && public.len() == fields.len() {
        lines.push(match may_grow {
            true => format!("{owner} can be written as a literal"),
            false => format!(
                "{owner} has only the fields {}",
                sorted(public.into_iter().map(|(name, _)| name))
            ),
        });
    }
    lines
}

/// A member, and whether an implementation must have it.
fn member_of_trait(member: &TraitItem) -> Option<(String, bool)> {
    Some(match member {
        TraitItem::Fn(one) => (text(&one.sig), one.default.is_none()),
        TraitItem::Type(one) => (format!("type {}: {}", one.ident, text(&one.bounds)), true),
        TraitItem::Const(one) => (
            format!("const {}: {}", one.ident, text(&one.ty)),
            one.default.is_none(),
        ),
        _ => return None,
    })
}

/// A `const fn` has two lines, so that a function may become one.
fn signature(signature: &syn::Signature) -> Vec<String> {
    let line = text(signature);
    vec![line.trim_start_matches("const ").to_owned(), line]
}

fn is_non_exhaustive(attributes: &[Attribute]) -> bool {
    attributes
        .iter()
        .any(|one| one.path().is_ident("non_exhaustive"))
}

fn generics(generics: &Generics) -> String {
    let bounds = generics
        .where_clause
        .iter()
        .map(|bounds| format!(" {}", text(bounds)));
    text(generics) + &bounds.collect::<String>()
}

fn sorted(names: impl Iterator<Item = String>) -> String {
    let names: BTreeSet<_> = names.collect();
    format!("[{}]", Vec::from_iter(names).join(", "))
}

/// Code in one line, without the last commas that rustfmt adds to long lists.
fn text(code: &impl ToTokens) -> String {
    let is_of_word = |letter: char| letter.is_alphanumeric() || letter == '_';
    let mut line = String::new();
    for token in code.to_token_stream().to_string().split_whitespace() {
        if line.ends_with(is_of_word) && token.starts_with(is_of_word) {
            line.push(' ');
        }
        line += token;
    }
    let line = line.replace(",)", ")").replace(",>", ">");
    line.trim_end_matches(',')
        .replace(',', ", ")
        .replace("->", " -> ")
}
