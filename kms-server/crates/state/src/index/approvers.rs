//! Who may approve for whom: the rules by which two identities count as two people (ADR 0095).

use crate::{Index, Record, RecordId, Role};

/// Why requester and approver may be one person. Policies decide whether that is accepted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ApprovalRelation {
    /// The approver has had the requester's token, or has listed the requester's login.
    pub by_inviter: bool,
    /// Both act with a login.
    pub by_logins: bool,
}

impl Index {
    /// Whether apply accepts the approval, given with the approver's key or else with a session.
    /// The policies must permit it too: see [`Self::approval_relation`].
    pub fn may_approve(&self, approver: &str, by_key: bool, requester: &str) -> bool {
        let is_listed = self.is_listed(approver);
        let by_login = is_listed && !self.is_listed_by(approver, requester);
        let are_two_people = self.is_listed(requester)
            || self.has_key(requester)
            || self.is_listed_apart(approver, requester);
        let is_invited = self.inviters(approver).iter().any(|by| by == requester);
        let is_same = self.is_same_person(approver, requester);

        !is_same && (by_key || by_login) && are_two_people && !is_invited
    }

    /// What policies see of an approval. Only who made an invitation has had its token, so the
    /// operator who approved that invitation does not count as the inviter here. Those who listed a
    /// requester who acts with a login do count. A requester without a key always does that.
    pub fn approval_relation(
        &self,
        requester: &str,
        approver: &str,
        [requests_by_login, approves_by_login]: [bool; 2],
    ) -> ApprovalRelation {
        let is_login = requests_by_login || !self.has_key(requester);
        let inviter = self.inviters(requester).first();
        let has_invited = inviter.is_some_and(|inviter| inviter == approver);
        let has_listed = is_login && self.is_listed_by(requester, approver);

        ApprovalRelation {
            by_inviter: has_invited || has_listed,
            by_logins: is_login && approves_by_login,
        }
    }

    /// An operator who may have the keys of both, by using approved invitations that were bound to
    /// no key. The rules accept such a pair unless one has invited the other (ADR 0095).
    pub fn common_key_holder<'a>(&'a self, one: &'a str, other: &str) -> Option<&'a str> {
        let of_other = self.possible_key_holders(other);
        let mut of_one = self.possible_key_holders(one).into_iter();
        of_one.find(|holder| of_other.contains(holder))
    }

    /// The operator, its inviter, that one's inviter, and so on. An invitation without an approver
    /// ends the list: its inviter could act alone anyway.
    fn possible_key_holders<'a>(&'a self, operator: &'a str) -> Vec<&'a str> {
        let mut holders = vec![operator];
        let mut invited = operator;

        // People can invite each other again, so the inviters may form a cycle.
        while let [inviter, _approver] = self.inviters(invited)
            && !holders.contains(&inviter.as_str())
        {
            holders.push(inviter);
            invited = inviter;
        }
        holders
    }

    /// Those of [`Self::invited_by`] to whom the rules on inviters apply. There are none for a
    /// confirmed key, since its token was of no use to anybody else.
    pub fn inviters(&self, operator: &str) -> &[String] {
        if self.is_confirmed(operator) {
            &[]
        } else {
            self.invited_by(operator)
        }
    }

    /// Who invited an operator when it last joined, and then who approved that. Empty for an
    /// operator that began the cluster, or joined before this was recorded.
    pub fn invited_by(&self, operator: &str) -> &[String] {
        let id = RecordId::Inviters(Role::Operator, operator.to_owned());
        match self.get(&id) {
            Some(Record::Inviters(found)) => found,
            Some(_) | None => &[],
        }
    }

    /// Whether the operator last joined with a key whose fingerprint an approver had typed.
    pub fn is_confirmed(&self, operator: &str) -> bool {
        self.binding(Role::Operator, operator).is_some()
    }
}
