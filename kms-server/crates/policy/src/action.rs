//! Every operation that is authorized, under the name that policies and audit records use. The
//! handlers of the API request one action for each resource that they use.

use std::fmt;

/// Generates the actions from rows: what one does, its name, its kind.
macro_rules! actions {
    ($($(#[$what:meta])* $name:ident, $kind:ident;)*) => {
        /// An operation of the API. One operation never implies another.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Action {
            $($(#[$what])* $name,)*
        }

        impl Action {
            /// All of them, for tables and for the test that compares them with the schema.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The name in the schema, in policies and in audit records.
            #[must_use]
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$name => stringify!($name),)*
                }
            }

            const fn kind(self) -> Kind {
                match self {
                    $(Self::$name => Kind::$kind,)*
                }
            }
        }
    };
}

/// What else policies see of an action, with its principal and resource.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// The encryption context, and how many data keys are asked for.
    Use,
    /// Whether a second operator approved it: it changes the state, and does more than take
    /// something away.
    Change,
    /// What the reader of an archive declares.
    Read,
    Other,
}

actions! {
    /// Encrypts a small value.
    Encrypt, Use;
    /// Decrypts a small value.
    Decrypt, Use;
    /// Takes a blob out of a key, towards another.
    ReEncryptFrom, Use;
    /// Puts a blob under a key.
    ReEncryptTo, Use;
    /// Makes data keys and returns them.
    GenerateDataKey, Use;
    /// Makes data keys and returns only their wrapped form.
    GenerateDataKeyWithoutPlaintext, Use;
    /// Opens a wrapped data key.
    UnwrapDataKey, Use;
    Sign, Other;
    Verify, Other;
    /// Makes a message authentication code.
    GenerateMac, Other;
    VerifyMac, Other;
    GenerateRandom, Other;
    CreateKey, Change;
    /// Makes a new primary version.
    RotateKey, Change;
    /// Lets a disabled key be used again.
    EnableKey, Change;
    /// Refuses every use of a key.
    DisableKey, Other;
    /// Lets a disabled version of a key be used again.
    EnableKeyVersion, Change;
    /// Refuses every use of one version of a key.
    DisableKeyVersion, Other;
    /// Sets the lowest versions of a key that may be used.
    SetKeyMinimum, Change;
    /// Sets and removes labels of a key.
    SetKeyLabels, Change;
    /// Sets or removes the rotation period of a key.
    SetKeyRotation, Change;
    /// Makes a key pair for one import.
    GetImportParameters, Change;
    /// Makes a key of material from outside the cluster.
    ImportKey, Change;
    /// Gives an alias to a key, or moves it to another key.
    PutAlias, Change;
    DeleteAlias, Change;
    DescribeKey, Other;
    GetPublicKey, Other;
    ListKeys, Other;
    ListAliases, Other;
    /// Adds a device to the inventory.
    EnrollDevice, Change;
    DescribeDevice, Other;
    ListDevices, Other;
    /// Issues a certificate to the caller itself.
    RenewCertificate, Other;
    /// Issues a certificate for a device on whose behalf the caller acts.
    IssueDeviceCertificate, Other;
    CreateJoinToken, Change;
    /// Removes a node from the cluster.
    RemoveNode, Change;
    TransferLeadership, Other;
    /// Records where a gateway is.
    AnnounceGateway, Other;
    GetClusterStatus, Other;
    Watch, Other;
    /// Orders how far a device is contained.
    ContainDevice, Other;
    /// Ends the order in force for a device.
    ReleaseDevice, Change;
    /// Revokes a device permanently.
    RevokeDevice, Other;
    /// Sets how long gateways without the KMS continue to forward for a device.
    SetOfflineAllowance, Change;
    /// Sets the offline allowance of all devices without one of their own.
    SetDefaultAllowance, Change;
    /// Reports how far an order is executed.
    DescribeContainment, Other;
    /// Revokes a gateway permanently.
    RevokeGateway, Other;
    /// Grants a gateway a lease to forward.
    RenewLease, Other;
    /// Records that a gateway executed an order.
    AcknowledgeContainment, Other;
    ReadAudit, Other;
    /// Writes or replaces a policy.
    PutPolicy, Change;
    ReadPolicies, Other;
    /// Sets the quota of an identity or a role.
    PutQuota, Change;
    DeleteQuota, Change;
    ReadQuotas, Other;
    /// Lists requests that wait for a second operator.
    ReadApprovals, Other;
    /// Approves a request of another operator.
    ApproveRequest, Other;
    /// Rejects a request that waits for a second operator.
    RejectRequest, Other;
    DeletePolicy, Change;
    /// Permits plaintext flows of a device for a limited time.
    OrderPlain, Change;
    EndPlain, Other;
    /// Lets gateways move archived data keys to newer versions of a key.
    StartRewrap, Change;
    /// Ends that before it is complete.
    CancelRewrap, Change;
    /// Reports what the archives of gateways contain.
    ReadCensus, Other;
    /// Records what the archive of a gateway contains.
    ReportArchive, Other;
    /// Moves wrapped data keys to the primary version of their own key.
    RewrapDataKeys, Other;
    /// Records how far the ledger of a gateway's archive goes.
    AnchorArchive, Other;
    /// Stops the deletion of a device's records, and the destruction of its key.
    SetHold, Other;
    ReleaseHold, Change;
    /// Gives up a former archive.
    DeclareArchiveLost, Change;
    /// Ends the wait of shorter retention periods.
    ApplyRetention, Change;
    /// Has core gateways write a newer segment format.
    SetArchiveFormat, Change;
    /// Lists the seals, and the progress of a rotation.
    ReadSeals, Other;
    AddSeal, Change;
    /// Proves a seal, which makes a prepared one count.
    ProveSeal, Other;
    RemoveSeal, Change;
    /// Rotates the term key, or the root key too.
    RotateKeyRing, Change;
    /// Stops all use of keys.
    SealCluster, Other;
    /// Lets keys be used again.
    UnsealCluster, Change;
    SaveBackup, Other;
    ReadBackups, Other;
    /// Records that a backup was verified.
    ConfirmBackup, Other;
    DeleteBackup, Change;
    /// Schedules the destruction of a key or version.
    ScheduleDestruction, Change;
    CancelDestruction, Other;
    /// Reports how far a key is destroyed.
    ReadDestructions, Other;
    /// Adopts the orders that a gateway has from before a restore.
    ReportOrders, Other;
    /// Stores or removes routes.
    PutRoutes, Change;
    /// Stores or removes services.
    PutServices, Change;
    /// Changes the server or the profile of a service that has routes.
    RedirectService, Change;
    /// Stores, moves or removes reverse routes, which open a device to servers.
    PutReverseRoutes, Change;
    ReadRoutes, Other;
    /// Sends a gateway its routes, and records what it has made of them.
    FollowRoutes, Other;
    /// Replaces the inventory of a device.
    UpdateDevice, Change;
    /// Takes a device out of service.
    RetireDevice, Change;
    /// Lists operators, applications and gateways.
    ReadIdentities, Other;
    /// Revokes an operator or an application.
    RevokeIdentity, Other;
    /// Replaces the roles of an operator.
    SetOperatorRoles, Change;
    /// Extends or removes an end of operators' keys. Shortening one is `RevokeIdentity`.
    SetOperatorEnd, Change;
    /// Opens a data key of a device's archive.
    ReadArchive, Read;
    /// Opens it in order to send the objects again.
    ReplayArchive, Read;
    /// Lists the documents of a kind.
    ReadDocuments, Other;
    /// Writes or deletes a document.
    PutDocument, Change;
    /// Asks whether another identity may use the collector.
    ReviewAccess, Other;
    /// Sends the collector a gateway's events.
    ReportEvents, Other;
    /// Queries the collector.
    ReadObservations, Other;
    /// Sends the collector what another tool has seen.
    ImportObservations, Other;
    /// Lists secrets and KMIP objects, without their values.
    ListSecrets, Other;
    /// Returns the value of a secret.
    ReadSecret, Other;
    /// Adds a version to a secret, confirms one, or changes the owner.
    PutSecret, Change;
    /// Deletes a secret or one of its versions.
    DeleteSecret, Change;
    /// Stores or replaces the provider for single sign-on.
    SetLoginProvider, Change;
    /// Deletes that provider, which ends all sessions.
    DeleteLoginProvider, Other;
    /// Takes a step of the rotation of the certificate authority, or imports a chain for it.
    ChangeAuthority, Change;
    /// Reads and changes the KMIP objects of a scope for its clients.
    ServeKmip, Other;
    /// Adds a KMIP client, or sets a scope's quota or the listeners' certificate.
    ConfigureKmip, Change;
    RevokeKmipClient, Other;
    /// Destroys or erases KMIP objects.
    DeleteKmipObjects, Change;
    /// Brings destroyed KMIP objects back.
    UndeleteKmipObjects, Change;
}

impl Action {
    #[must_use]
    pub fn named(name: &str) -> Option<Self> {
        let mut all = Self::ALL.iter().copied();
        all.find(|action| action.name() == name)
    }

    /// Whether it uses a key under an encryption context, which policies see then.
    #[must_use]
    pub fn has_context(self) -> bool {
        self.kind() == Kind::Use
    }

    /// Whether policies see what the reader of an archive declares.
    #[must_use]
    pub fn is_archive_read(self) -> bool {
        self.kind() == Kind::Read
    }

    #[must_use]
    pub fn has_document_kind(self) -> bool {
        matches!(self, Self::ReadDocuments | Self::PutDocument)
    }

    #[must_use]
    pub fn has_secret_name(self) -> bool {
        matches!(
            self,
            Self::ReadSecret | Self::PutSecret | Self::DeleteSecret
        )
    }

    /// Whether a policy may make it wait for a second operator.
    #[must_use]
    pub fn is_change(self) -> bool {
        self.kind() == Kind::Change
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}
