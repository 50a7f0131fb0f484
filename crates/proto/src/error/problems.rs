use super::Problem;

/// Collects everything that is wrong with a request, by merging later problems into the first one.
#[derive(Debug, Default)]
pub struct Problems(Option<Problem>);

impl Problems {
    /// Adds a problem.
    pub fn add(&mut self, problem: Problem) {
        self.0 = Some(match self.0.take() {
            Some(first) => first.and(problem),
            None => problem,
        });
    }

    /// Returns the checked value, or adds its problem and returns none.
    pub fn checked<T>(&mut self, checked: Result<T, Problem>) -> Option<T> {
        checked.map_err(|problem| self.add(problem)).ok()
    }

    /// Succeeds if there are no problems.
    ///
    /// # Errors
    /// One problem that reports all of them.
    pub fn check(self) -> Result<(), Problem> {
        self.0.map_or(Ok(()), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tonic_types::StatusExt;

    #[test]
    fn a_client_hears_of_all_fields_at_once() {
        assert_eq!(Problems::default().check(), Ok(()));
        let mut problems = Problems::default();
        assert_eq!(problems.checked(Ok(7)), Some(7));
        for field in ["a", "b"] {
            let problem = Problem::invalid_field(field, "given");
            assert_eq!(problems.checked::<u8>(Err(problem)), None);
        }
        problems.add(Problem::not_yet("c"));
        let status = problems.check().unwrap_err().into_status();
        assert_eq!(status.message(), "`a` must be given");
        let violations = status.get_details_bad_request().unwrap().field_violations;
        let fields: Vec<_> = violations.iter().map(|one| one.field.as_str()).collect();
        assert_eq!(fields, ["a", "b", "c"]);
    }

    #[test]
    fn they_fit_into_a_header() {
        let mut problems = Problems::default();
        for field in 0..10_000 {
            problems.add(Problem::invalid_field(field.to_string(), "given"));
        }
        let status = problems.check().unwrap_err().into_status();
        let told = status.get_details_bad_request().unwrap().field_violations;
        assert!(told.len() > 100, "{}", told.len());
        assert!(status.details().len() < 8_192, "{}", status.details().len());
    }
}
