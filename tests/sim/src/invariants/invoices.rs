//! Consume, transform, produce: each order has one invoice, and those of a customer are in the order of the orders.

use super::Violation;

/// The order of a customer, numbered from 1 for each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Order {
    /// Whose it is.
    pub customer: usize,
    /// Which of theirs.
    pub number: u64,
}

/// When all is over: `invoices` are those of the last queue, by offset. `ordered` is how many orders each customer had confirmed.
///
/// # Errors
/// An invoice is missing, is there twice, or is out of order.
pub fn invoiced_once_in_order(ordered: &[u64], invoices: &[Order]) -> Result<(), Violation> {
    for (customer, last) in ordered.iter().enumerate() {
        let own = invoices.iter().filter(|order| order.customer == customer);
        let own: Vec<u64> = own.map(|order| order.number).collect();
        if !own.iter().copied().eq(1..=*last) {
            return Err(format!(
                "customer {customer} has {last} orders, and the invoices {own:?}"
            ));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gap_a_second_one_and_a_wrong_order_are_told() {
        let is_right = |numbers: &[u64]| {
            let customer = 0;
            let invoices = numbers.iter().map(|&number| Order { customer, number });
            invoiced_once_in_order(&[3], &invoices.collect::<Vec<_>>()).is_ok()
        };
        assert!(is_right(&[1, 2, 3]));
        for wrong in [&[1, 2][..], &[1, 3], &[1, 2, 2, 3], &[1, 3, 2]] {
            assert!(!is_right(wrong), "{wrong:?}");
        }
    }
}
