//! The standard reflection service, as generic clients use it.

use prost_reflect::DescriptorPool;
use tonic::transport::Channel;
use tonic::{Code, Status};
use tonic_reflection::pb::v1::ServerReflectionRequest;
use tonic_reflection::pb::v1::server_reflection_client::ServerReflectionClient;
use tonic_reflection::pb::v1::server_reflection_request::MessageRequest;
use tonic_reflection::pb::v1::server_reflection_response::MessageResponse;
use tonic_reflection::pb::v1alpha;

use crate::harness::Cluster;
use crate::unauthenticated::{as_operator, channel};

/// Sends the requests on one stream.
async fn reflect(
    channel: &Channel,
    requests: Vec<MessageRequest>,
) -> Result<Vec<MessageResponse>, Status> {
    let requests = requests.into_iter().map(|request| ServerReflectionRequest {
        host: String::new(),
        message_request: Some(request),
    });
    let mut client = ServerReflectionClient::new(channel.clone());
    let stream = client.server_reflection_info(tokio_stream::iter(requests));
    let mut stream = stream.await?.into_inner();

    let mut responses = Vec::new();
    while let Some(response) = stream.message().await? {
        responses.extend(response.message_response);
    }
    Ok(responses)
}

async fn listed(channel: &Channel) -> Vec<String> {
    let request = MessageRequest::ListServices(String::new());
    let responses = reflect(channel, vec![request]).await.unwrap();
    let [MessageResponse::ListServicesResponse(list)] = &responses[..] else {
        panic!("{responses:?}");
    };
    list.service.iter().map(|it| it.name.clone()).collect()
}

fn symbol(name: &str) -> MessageRequest {
    MessageRequest::FileContainingSymbol(name.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_listed_service_is_described_with_its_imports() {
    let cluster = Cluster::of_one().await;
    let channel = channel(&cluster.nodes[0].file.listen.api, as_operator(&cluster)).await;

    let names = listed(&channel).await;
    let is_listed = |name: &str| names.iter().any(|it| it == name);
    assert!(is_listed("ward.v1.CryptoService") && is_listed("grpc.health.v1.Health"));
    assert!(is_listed("ward.admin.v1.KeyAdminService") && !is_listed("ward.v1.JoinService"));

    let mut pool = DescriptorPool::new();
    let requests = names.iter().map(|name| symbol(name)).collect();
    for response in reflect(&channel, requests).await.unwrap() {
        let MessageResponse::FileDescriptorResponse(files) = response else {
            panic!("{response:?}");
        };
        let files = files.file_descriptor_proto.iter();
        let files = files.map(|bytes| prost::Message::decode(bytes.as_slice()).unwrap());
        pool.add_file_descriptor_protos(files).unwrap();
    }
    assert!(
        names
            .iter()
            .all(|it| pool.get_service_by_name(it).is_some())
    );

    // An unknown name does not end the stream.
    let requests = vec![
        symbol("ward.v1.Missing"),
        MessageRequest::FileByFilename("ward/peer/v1/peer.proto".to_owned()),
        symbol("ward.admin.v1.KeyAdminService.RotateKey"),
    ];
    let responses = reflect(&channel, requests).await.unwrap();
    let is_not_found = |response: &MessageResponse| match response {
        MessageResponse::ErrorResponse(error) => Code::from(error.error_code) == Code::NotFound,
        MessageResponse::FileDescriptorResponse(_)
        | MessageResponse::AllExtensionNumbersResponse(_)
        | MessageResponse::ListServicesResponse(_) => false,
    };
    let not_found: Vec<_> = responses.iter().map(is_not_found).collect();
    assert_eq!(not_found, [true, true, false]);

    let endless = vec![symbol("ward.v1.Missing"); 2_001];
    let refusal = reflect(&channel, endless).await.unwrap_err();
    assert_eq!(refusal.code(), Code::ResourceExhausted);
}

// Mutation: a stream that waits for its client delays the node's stop.
#[tokio::test(flavor = "multi_thread")]
async fn the_former_version_is_served_and_its_open_stream_ends_with_the_node() {
    use futures::StreamExt;
    use v1alpha::server_reflection_client::ServerReflectionClient;
    use v1alpha::server_reflection_request::MessageRequest;

    let mut cluster = Cluster::of_one().await;
    let channel = channel(&cluster.nodes[0].file.listen.api, as_operator(&cluster)).await;
    let request = v1alpha::ServerReflectionRequest {
        host: String::new(),
        message_request: Some(MessageRequest::ListServices(String::new())),
    };
    let requests = futures::stream::iter([request]).chain(futures::stream::pending());

    let mut client = ServerReflectionClient::new(channel);
    let stream = client.server_reflection_info(requests).await;
    let mut stream = stream.unwrap().into_inner();
    let response = stream.message().await.unwrap();
    assert!(format!("{response:?}").contains("ward.v1.KeyService"));

    let (_, end) = tokio::join!(cluster.nodes[0].stop(), stream.message());
    assert_eq!(end.unwrap(), None);
}
