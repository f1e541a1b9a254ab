//! `ward init`: a new cluster, its authority, root seal and first operator, on its first host.

use std::path::PathBuf;

use kms_server::config::HostPort;
use kms_server::{Config, InitOptions, Initialized, NodeError, Operator};
use net::identity::{Endpoint, IdentityDir, NodeId, spki_sha256};
use serde::Serialize;

use super::FirstNodeArguments;
use crate::arguments::GlobalOptions;
use crate::commands::InitArguments;
use crate::error::{Failure, Reason};
use crate::host::node_file::NodeFile;
use crate::host::{ProcessFolder, not_utf8};
use crate::output::{Output, print};

/// Creates everything, or resumes where an earlier call was stopped.
pub(crate) async fn run(global: &GlobalOptions, arguments: InitArguments) -> Result<(), Failure> {
    let home = ProcessFolder::create(&arguments.node.out)?;
    let (node, config) = FirstNode::prepare(home, &arguments.node)?;
    let made = kms_server::init(InitOptions {
        config,
        trust_domain: arguments.trust_domain,
        operator: node.operator(&arguments.node.operator)?,
    })
    .await?;
    print(global.format(), &node.finish(made)?)
}

/// The folders and settings of the first node of a new or a restored cluster.
pub(crate) struct FirstNode {
    home: ProcessFolder,
    settings: PathBuf,
    seal: Option<PathBuf>,
    api_address: String,
    join_address: String,
    operator: IdentityDir,
}

impl FirstNode {
    /// Writes the settings unless they are there, and reads them.
    pub(crate) fn prepare(
        home: ProcessFolder,
        arguments: &FirstNodeArguments,
    ) -> Result<(Self, Config), Failure> {
        let settings = settings(&home, arguments)?;
        let config = Config::load(&settings).map_err(NodeError::from)?;
        let operator = IdentityDir::new(match &arguments.operator_out {
            Some(dir) => ProcessFolder::create(dir)?.root().to_owned(),
            None => home.join("operator"),
        });
        if operator.has_certificate() && !home.join("identity.toml").exists() {
            let sentence = format!(
                "{} holds an identity already: name another --operator-out",
                operator.path().display()
            );
            return Err(Failure::new(Reason::ALREADY_INITIALISED, sentence));
        }
        let address_of = |advertised: &Option<HostPort>, bound: &HostPort| {
            advertised.as_ref().unwrap_or(bound).to_string()
        };
        let node = Self {
            home,
            settings,
            seal: config.seals.file.clone(),
            api_address: address_of(&config.advertise.api, &config.listen.api),
            join_address: address_of(&config.advertise.join, &config.listen.join),
            operator,
        };
        Ok((node, config))
    }

    /// Makes the operator's key unless it is there.
    pub(crate) fn operator(&self, id: &str) -> Result<Operator, Failure> {
        Ok(Operator {
            id: id.to_owned(),
            csr_der: self.operator.create_csr()?,
        })
    }

    /// Stores the operator's certificate and the node's address.
    pub(crate) fn finish(self, made: Initialized) -> Result<FirstNodeView, Failure> {
        let ca: Vec<_> = made.ca_der.into_iter().map(Into::into).collect();
        let endpoint = Endpoint {
            node_id: NodeId(made.node_id),
            api: self.api_address,
            join: Some(self.join_address),
        };
        // The node's own identity is one that the tool can ask with, too.
        for identity in [&self.operator, &IdentityDir::new(self.home.join("tls"))] {
            identity.store_endpoints(std::slice::from_ref(&endpoint))?;
        }
        let certificate = made.operator_certificate_der.into();
        self.operator.store_certificate(&certificate, &ca)?;
        let newest = ca.first().ok_or_else(no_authority)?;
        Ok(FirstNodeView {
            cluster_id: made.cluster_id,
            node_id: made.node_id,
            ca_sha256: hex::encode(spki_sha256(newest)?),
            config: self.settings,
            seal: self.seal,
            operator: self.operator.path().to_owned(),
            address: endpoint.api,
        })
    }
}

/// The node's settings file, written unless it is there.
fn settings(home: &ProcessFolder, arguments: &FirstNodeArguments) -> Result<PathBuf, Failure> {
    let path = home.join("node.toml");
    let seal = seal_path(home, arguments.seal.as_deref())?;
    match &arguments.host {
        None if path.exists() => {}
        None => return Err(no_host(home)),
        Some(host) => {
            let file = NodeFile {
                data_dir: home.text()?,
                host,
                port: arguments.port,
                seal: seal.to_str().ok_or_else(|| not_utf8(&seal))?,
                members: &[],
            };
            home.write_once(&path, &file.text())?;
        }
    }
    Ok(path)
}

/// Where the seal is, absolute: the node may be started anywhere.
pub(crate) fn seal_path(
    home: &ProcessFolder,
    requested: Option<&std::path::Path>,
) -> Result<PathBuf, Failure> {
    let Some(requested) = requested else {
        return Ok(home.join("seal").join("root"));
    };
    std::path::absolute(requested)
        .map_err(|error| Failure::io(format!("cannot use {}", requested.display()), &error))
}

pub(crate) fn no_host(home: &ProcessFolder) -> Failure {
    let sentence = format!(
        "say with --host under which name or address others reach this node, or write {} yourself",
        home.join("node.toml").display()
    );
    Failure::new(Reason::INVALID_ARGUMENT, sentence)
}

fn no_authority() -> Failure {
    Failure::new(Reason::INTERNAL, "the new cluster has no authority")
}

#[derive(Serialize)]
pub(crate) struct FirstNodeView {
    cluster_id: String,
    node_id: u64,
    ca_sha256: String,
    config: PathBuf,
    /// Null for a restored node without a seal file.
    seal: Option<PathBuf>,
    pub(crate) operator: PathBuf,
    pub(crate) address: String,
}

impl FirstNodeView {
    pub(crate) fn summary(&self) -> String {
        let (config, operator) = (self.config.display(), self.operator.display());
        let seal = self.seal.as_ref().map(|seal| seal.display().to_string());
        format!(
            "cluster    {}, this is node-{}\n\
             ca sha256  {}\n\
             settings   {config}\n\
             root seal  {}\n\
             operator   {operator}\n",
            self.cluster_id,
            self.node_id,
            self.ca_sha256,
            seal.as_deref().unwrap_or("no file")
        )
    }

    /// The commands that make it a running cluster.
    pub(crate) fn first_steps(&self) -> String {
        let (config, operator) = (self.config.display(), self.operator.display());
        format!(
            "Start the node:   ward node --config {config}\n\
             Then invite:      ward --data-dir {operator} token add --role node\n"
        )
    }
}

impl Output for FirstNodeView {
    fn text(&self) -> String {
        let (summary, first_steps) = (self.summary(), self.first_steps());
        let operator = self.operator.display();
        format!(
            "{summary}\n\
             Keep a copy of the root seal in another place: until you add shares, nothing of this\n\
             cluster can be opened without it. Whoever has it and a node's disk or a backup can\n\
             open everything. Every other node needs the same file: copy it by hand.\n\
             \n\
             {first_steps}\
             Add shares:       ward --data-dir {operator} seal add shares --count 5 --threshold 3\n\
             Make a backup:    ward --data-dir {operator} backup save FILE\n\
             For backups on a schedule, set [backup] in the settings of every node.\n"
        )
    }
}
