//! Finds the places of an example that a new field or value of a generated type would break.

use std::collections::BTreeSet;

use quote::ToTokens;
use syn::punctuated::Punctuated;
use syn::visit_mut::{self, VisitMut};
use syn::{Expr, ExprMatch, ExprStruct, PatStruct, Token};

use crate::promises::REASON;

/// Returns the faults of this code, given the library's promises.
pub(crate) fn faults(code: &str, promises: &BTreeSet<String>) -> Vec<String> {
    let names = |kind: &str| {
        let paths = promises.iter().filter_map(|line| line.strip_prefix(kind));
        paths
            .map(|path| path.rsplit("::").next().unwrap())
            .collect::<BTreeSet<_>>()
    };
    let mut search = Search {
        messages: names("struct proto::"),
        enums: names("enum proto::"),
        faults: Vec::new(),
    };
    search.enums.insert(REASON);
    search.visit_file_mut(&mut syn::parse_file(code).unwrap());
    search.faults
}

struct Search<'a> {
    messages: BTreeSet<&'a str>,
    enums: BTreeSet<&'a str>,
    faults: Vec<String>,
}

impl Search<'_> {
    fn lacks(&mut self, path: &syn::Path, end: &str) {
        let name = path.segments.last().unwrap().ident.to_string();
        if self.messages.contains(name.as_str()) {
            self.faults.push(format!("end `{name}` with `{end}`"));
        }
    }
}

impl VisitMut for Search<'_> {
    fn visit_expr_struct_mut(&mut self, literal: &mut ExprStruct) {
        if literal.rest.is_none() {
            self.lacks(&literal.path, "..Default::default()");
        }
        visit_mut::visit_expr_struct_mut(self, literal);
    }

    fn visit_pat_struct_mut(&mut self, pattern: &mut PatStruct) {
        if pattern.rest.is_none() {
            self.lacks(&pattern.path, "..");
        }
        visit_mut::visit_pat_struct_mut(self, pattern);
    }

    fn visit_expr_match_mut(&mut self, choice: &mut ExprMatch) {
        let patterns: Vec<_> = choice
            .arms
            .iter()
            .map(|arm| match &arm.pat {
                syn::Pat::Guard(guarded) => &*guarded.pat,
                pattern => pattern,
            })
            .map(|pattern| pattern.to_token_stream().to_string())
            .collect();
        let mut words = patterns
            .iter()
            .flat_map(|pattern| pattern.split([' ', '(']));
        let takes_the_rest = |arm: &syn::Arm| matches!(arm.pat, syn::Pat::Wild(_));
        if let Some(name) = words.find(|word| self.enums.contains(word))
            && !choice.arms.iter().any(takes_the_rest)
        {
            self.faults
                .push(format!("end the match on `{name}` with `_`"));
        }
        visit_mut::visit_expr_match_mut(self, choice);
    }

    /// Also searches macro calls such as `vec!`.
    fn visit_macro_mut(&mut self, call: &mut syn::Macro) {
        let arguments = call.parse_body_with(Punctuated::<Expr, Token![,]>::parse_terminated);
        for mut argument in arguments.unwrap_or_default() {
            self.visit_expr_mut(&mut argument);
        }
    }
}
