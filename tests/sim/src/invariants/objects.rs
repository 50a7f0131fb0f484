//! The bucket has each object that the state or a restore point names, and no name is written twice.

use std::collections::{BTreeMap, BTreeSet};

use super::Violation;

/// The names in a bucket, and who needs them.
#[derive(Default)]
pub struct ObjectNames {
    written: BTreeSet<String>,
    present: BTreeSet<String>,
    of_state: Vec<String>,
    /// By the name of the point's manifest. A restore takes any point whose manifest it finds.
    of_points: BTreeMap<String, Vec<String>>,
}

impl ObjectNames {
    /// An object was stored.
    ///
    /// # Errors
    /// Its name was used before.
    pub fn written(&mut self, name: &str) -> Result<(), Violation> {
        self.present.insert(name.to_owned());
        match self.written.insert(name.to_owned()) {
            true => Ok(()),
            false => Err(format!("`{name}` is written twice")),
        }
    }

    /// The committed state names these from now on.
    ///
    /// # Errors
    /// The bucket lacks one.
    pub fn named_by_state(&mut self, names: Vec<String>) -> Result<(), Violation> {
        self.of_state = names;
        self.check()
    }

    /// A restore point needs these until its manifest is deleted.
    ///
    /// # Errors
    /// The bucket lacks one.
    pub fn named_by_point(&mut self, manifest: &str, names: Vec<String>) -> Result<(), Violation> {
        self.of_points.insert(manifest.to_owned(), names);
        self.check()
    }

    /// An object was deleted, if there was one.
    ///
    /// # Errors
    /// It is needed.
    pub fn deleted(&mut self, name: &str) -> Result<(), Violation> {
        self.present.remove(name);
        self.of_points.remove(name);
        self.check()
    }

    fn check(&self) -> Result<(), Violation> {
        let is_missing = |name: &&String| !self.present.contains(*name);
        if let Some(name) = self.of_state.iter().find(is_missing) {
            return Err(format!("the bucket lacks `{name}`, which the state names"));
        }
        for (point, names) in &self.of_points {
            if let Some(name) = names.iter().find(is_missing) {
                return Err(format!(
                    "the bucket lacks `{name}`, which the restore point `{point}` names"
                ));
            }
        }
        Ok(())
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    fn with_pack_in_point() -> ObjectNames {
        let mut names = ObjectNames::default();
        names.written("pack").unwrap();
        names.named_by_point("point", vec!["pack".into()]).unwrap();
        names
    }

    #[test]
    fn a_pack_may_go_only_after_all_who_name_it_and_never_comes_back() {
        assert!(with_pack_in_point().deleted("pack").is_err());
        let mut names = with_pack_in_point();
        names.deleted("point").unwrap();
        names.deleted("pack").unwrap();
        assert!(names.named_by_state(vec!["pack".into()]).is_err());
        assert!(names.written("pack").is_err());
        assert!(names.deleted("pack").is_err());
    }
}
