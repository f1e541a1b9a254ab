//! The collector: stores what gateways report, and answers queries.
