//! Renews the client's own certificate, for the same private key: before it expires in long-running
//! processes, otherwise when a node refuses it as expired.

use std::convert::Infallible;
use std::sync::{Arc, PoisonError};
use std::time::{Duration, Instant};

use common::backoff::Backoff;
use common::error::Error;
use common::error_detail::ErrorDetail;
use common::reason::Reason;
use net::identity::{Identity, IdentityDir};
use tokio::time::{sleep, timeout};

use super::call::remaining;
use super::stored_certificate::on_disk;
use super::{Client, Inner};
use crate::limits::{RENEWAL_CHECK, RENEWAL_RETRY_MAX};
use crate::model::CertificateAdvice;

impl Client {
    /// Gets a new certificate for this client's key and stores it in its folder. Connections made
    /// from now on use it.
    ///
    /// # Errors
    ///
    /// [`Reason::InvalidArgument`] when the client was opened without a folder; otherwise as
    /// [`Client::issue_certificate`], or [`Reason::Storage`] when it cannot be stored; it is used
    /// all the same then.
    pub async fn renew_certificate(&self) -> Result<(), Error> {
        let end = sys::clock::monotonic() + self.inner.deadline;
        let used = self.inner.nodes.identity();
        self.inner.renew_unless_replaced(&used, end).await
    }

    /// Whether the certificate should be renewed: well before half of its lifetime has passed, and
    /// never that of `ward login`.
    #[must_use]
    pub fn is_renewal_due(&self) -> bool {
        self.inner
            .nodes
            .identity()
            .facts()
            .is_due_for_renewal(sys::clock::wall_ms())
            && !self.inner.dir.as_ref().is_some_and(IdentityDir::is_login)
    }

    /// Renews each certificate before half of its lifetime has passed, and follows a rotation of
    /// the authority. Never returns: run it as a task of a long-running process.
    pub async fn renewal_loop(&self) -> Infallible {
        let by_date = Box::pin(self.renew_by_date_loop());
        let by_rotation = Box::pin(self.follow_rotation_loop());
        futures::future::join(by_date, by_rotation).await.0
    }

    /// Reports what this client's folder has. Renews the certificate if it lacks a step of a
    /// rotation of the authority, and stores it if that has failed before.
    ///
    /// # Errors
    ///
    /// As [`Self::report_stored_certificate`] and [`Self::renew_certificate`].
    pub async fn follow_authority_rotation(&self) -> Result<(), Error> {
        let Some(dir) = self.inner.dir.as_ref().filter(|dir| !dir.is_login()) else {
            return Ok(());
        };

        match self
            .report_stored_certificate(dir, &self.identity())
            .await?
        {
            CertificateAdvice::Nothing => Ok(()),
            CertificateAdvice::Renew => self.renew_certificate().await,
            CertificateAdvice::Store => {
                let lock = self.inner.renewal.lock().await;
                let identity = self.identity();
                on_disk(dir, move |dir| dir.store_again(&identity)).await?;
                drop(lock);

                self.report_stored_certificate(dir, &self.identity())
                    .await?;
                Ok(())
            }
        }
    }

    async fn follow_rotation_loop(&self) {
        let mut has_warned = false;
        loop {
            sleep(FOLDER_CHECK).await;

            let Err(error) = self.follow_authority_rotation().await else {
                has_warned = false;
                continue;
            };

            // An absent or older cluster is no fault of this host.
            let reason = error.reason();
            if matches!(reason, Reason::Storage | Reason::StorageFull) && !has_warned {
                has_warned = true;
                tracing::warn!(%reason,
                    "cannot store the renewed certificate; make the identity folder writable, or \
                     free its disk, before this process restarts: {error}");
            } else {
                tracing::debug!(%reason, "the certificate is not confirmed as stored: {error}");
            }
        }
    }

    async fn renew_by_date_loop(&self) -> Infallible {
        let mut backoff = Backoff::new(2 * RENEWAL_CHECK, RENEWAL_RETRY_MAX);
        loop {
            let pause = if self.renew_when_due().await {
                backoff.reset();
                RENEWAL_CHECK
            } else {
                backoff.next_pause()
            };
            sleep(pause).await;
        }
    }

    /// The name of [`Self::renewal_loop`] in the first release.
    #[doc(hidden)]
    pub async fn keep_certificate_fresh(&self) -> Infallible {
        self.renewal_loop().await
    }

    /// Answers whether the certificate needs no renewal now.
    async fn renew_when_due(&self) -> bool {
        if !self.is_renewal_due() {
            return true;
        }
        match self.renew_certificate().await {
            Ok(()) => tracing::info!("certificate renewed"),
            Err(error) => {
                tracing::warn!(reason = %error.reason(), "cannot renew the certificate: {error}");
            }
        }
        // If the leader's clock is behind this one, the new certificate is due again at once.
        !self.is_renewal_due()
    }
}

impl Inner {
    /// Whether this client renews the certificate: one that the caller gave, the caller renews.
    pub(super) fn may_renew(&self) -> bool {
        let read = self.folder_certificate.lock();
        read.unwrap_or_else(PoisonError::into_inner).is_some()
    }

    /// Renews the certificate `used`, unless it was replaced in the meantime.
    pub(super) async fn renew_unless_replaced(
        &self,
        used: &Identity,
        end: Instant,
    ) -> Result<(), Error> {
        let dir = self.dir.clone().ok_or_else(|| {
            let message = "a client without an identity folder cannot renew its certificate";
            Error::new(Reason::InvalidArgument, message)
        })?;
        if dir.is_login() {
            let message = "a login is never renewed, and a new one needs the provider and a \
                           quorum of the nodes; run `ward login`";
            let error = Error::new(Reason::CertificateExpired, message);
            return Err(error.with_detail(Some(ErrorDetail::LoginNotRenewable)));
        }
        let lock = timeout(remaining(end), self.renewal.lock()).await;
        let _lock = lock.map_err(|_| {
            let message = "another renewal of this certificate takes too long; try again";
            Error::new(Reason::Deadline, message)
        })?;
        if self.nodes.identity().certificate() != used.certificate() {
            return Ok(());
        }
        let request = on_disk(&dir, IdentityDir::create_csr).await?;
        let issued = self.issue_own_certificate(&request, end).await?;
        let made = move |dir: &IdentityDir| dir.identity_with(&issued.certificate, &issued.ca);
        let identity = Arc::new(on_disk(&dir, made).await?);
        // In use before it is stored: a full disk must not cost a valid certificate.
        self.nodes.replace_identity(Arc::clone(&identity));
        let copy = Arc::clone(&identity);
        let stored = on_disk(&dir, move |dir| dir.store(&copy)).await;

        // Without the report a rotation only waits, so it must not use up the time of a call.
        if self.expects_reports() {
            let report = self.report_stored(&dir, &identity, end);
            drop(timeout(remaining(end) / 2, report).await);
        }
        stored
    }
}

/// How soon a running program follows a step of a rotation, or a repair of its disk.
const FOLDER_CHECK: Duration = Duration::from_secs(30);
