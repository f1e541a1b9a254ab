//! Policies: put, list, describe, explain. All are operator verbs.

use std::time::Duration;

use common::decision::Decision;
use common::error::Error;
use common::reason::Reason;
use ward_proto::admin::v1 as admin;

use super::Client;
use crate::model::{AccessQuery, Policy, decision_from_wire, malformed_answer};

impl Client {
    /// Creates or replaces a policy and answers its revision. `text` is Cedar; the cluster's schema
    /// has the names that it may use. It is in force from the answer on.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT`, with the line, when it does not parse or does not fit the schema, has an
    /// id that begins with `ward:`, and when the caller could change no policy any more.
    pub async fn put_policy(&self, policy_id: &str, text: &str) -> Result<u64, Error> {
        let (put, _) = self.put_policy_with_warnings(policy_id, text, None).await?;
        Ok(put.revision)
    }

    /// As [`Self::put_policy`], of a policy that expires after `ttl`, at most 366 days. Answers it
    /// without its text.
    ///
    /// # Errors
    ///
    /// As [`Self::put_policy`]; `INVALID_ARGUMENT` also for a `ttl` of less than a millisecond or
    /// more than 366 days.
    pub async fn put_ending_policy(
        &self,
        policy_id: &str,
        text: &str,
        ttl: Duration,
    ) -> Result<Policy, Error> {
        let put = self.put_policy_with_warnings(policy_id, text, Some(ttl));
        Ok(put.await?.0)
    }

    /// As [`Self::put_ending_policy`], or without a `ttl` as [`Self::put_policy`]. Also answers
    /// warnings for people: names in the policy that the cluster does not know, mostly typing
    /// errors.
    ///
    /// # Errors
    ///
    /// As those.
    pub async fn put_policy_with_warnings(
        &self,
        policy_id: &str,
        text: &str,
        ttl: Option<Duration>,
    ) -> Result<(Policy, Vec<String>), Error> {
        if ttl.is_some_and(|ttl| ttl.as_millis() == 0) {
            let message = "a policy that expires must last for a millisecond or longer";
            return Err(Error::new(Reason::InvalidArgument, message));
        }
        let ttl = ttl.unwrap_or(Duration::ZERO);
        let request = admin::PutPolicyRequest {
            policy_id: policy_id.into(),
            text: text.into(),
            // What is too long for the message is too long for the verb, which refuses it.
            ttl_ms: u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX),
            write: None,
        };
        let response = self.call(request).await?;
        let policy = Policy {
            id: policy_id.to_owned(),
            revision: response.revision,
            text: String::new(),
            ends_ms: Some(response.ends_ms).filter(|ends_ms| *ends_ms != 0),
        };
        Ok((policy, response.warnings))
    }

    /// Deletes a policy; what it permitted or forbade ends with the answer.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when none has this id, and when the caller could change no policy any
    /// more.
    pub async fn delete_policy(&self, policy_id: &str) -> Result<(), Error> {
        let request = admin::DeletePolicyRequest {
            policy_id: policy_id.into(),
            write: None,
        };
        self.call(request).await.map(drop)
    }

    /// Lists the policies that operators have put, by id, without their texts.
    ///
    /// # Errors
    ///
    /// Only those of every verb: no node answered before the deadline.
    pub async fn list_policies(&self) -> Result<Vec<Policy>, Error> {
        Ok(self.list_policies_with_warnings().await?.0)
    }

    /// As [`Self::list_policies`]. Also answers warnings for people: which policies the cluster
    /// cannot read. Everything that such a policy may have forbidden is forbidden until it is
    /// replaced.
    ///
    /// # Errors
    ///
    /// As [`Self::list_policies`].
    pub async fn list_policies_with_warnings(&self) -> Result<(Vec<Policy>, Vec<String>), Error> {
        let response = self.call(admin::ListPoliciesRequest {}).await?;
        let policies = response.policies.into_iter().map(Policy::from);
        Ok((policies.collect(), response.warnings))
    }

    /// Describes one policy, with its text.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` when none has this id.
    pub async fn describe_policy(&self, policy_id: &str) -> Result<Policy, Error> {
        let request = admin::DescribePolicyRequest {
            policy_id: policy_id.into(),
        };
        let policy = self.call(request).await?.policy;
        Ok(policy.ok_or_else(|| malformed_answer("policy"))?.into())
    }

    /// Gets how a request would be decided now, and by which policies. Nothing is done, and neither
    /// the caller nor the resource of the request need exist.
    ///
    /// With a `draft`, its id and its text, as if that had been put.
    ///
    /// # Errors
    ///
    /// `INVALID_ARGUMENT` for an unknown action, invalid ids and names, and a draft that
    /// [`put_policy`](Self::put_policy) would refuse.
    pub async fn explain_decision(
        &self,
        query: &AccessQuery,
        draft: Option<(&str, &str)>,
    ) -> Result<Decision, Error> {
        decision_from_wire(self.call(query.to_message(draft)).await?)
    }
}
