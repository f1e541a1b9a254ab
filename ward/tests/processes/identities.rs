//! `ward identity`, and the roles of people.
