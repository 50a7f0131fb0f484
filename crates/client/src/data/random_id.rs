//! Ids by which the cluster recognizes a retried call.

/// Returns 128 random bits, so no two requests ever share an id.
pub(crate) fn random_id() -> String {
    format!("{:032x}", rand::random::<u128>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_short_and_differ() {
        let (one, two) = (random_id(), random_id());
        assert_eq!(one.len(), 32);
        assert_ne!(one, two);
    }
}
