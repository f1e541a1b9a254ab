//! Both gRPC contracts: every released service, method, message, field and enum value, with its
//! number and type.

use std::fmt::Write;

use prost_reflect::{Cardinality, DescriptorPool, FieldDescriptor};

#[test]
fn the_contract_has_all_that_was_released() {
    crate::released::assert_has_lines("contract.txt", &contract(ward_proto::DESCRIPTORS));
}

#[test]
fn the_collectors_contract_has_all_that_was_released() {
    let descriptors = include_bytes!("../../../../proto/collector-api/generated/descriptors.bin");
    crate::released::assert_has_lines("collector-contract.txt", &contract(descriptors));
}

fn contract(descriptors: &[u8]) -> String {
    let pool = DescriptorPool::decode(descriptors).expect("our own description");
    let mut lines = String::new();
    for service in pool.services() {
        for method in service.methods() {
            let stream = |is: bool| if is { "stream " } else { "" };
            let client_stream = stream(method.is_client_streaming());
            let server_stream = stream(method.is_server_streaming());
            let input = method.input();
            let output = method.output();
            let input = input.full_name();
            let output = output.full_name();
            let line = format!(
                "{}({client_stream}{input}) {server_stream}{output}",
                method.full_name()
            );
            writeln!(lines, "{line}").expect("memory");
        }
    }
    for message in pool.all_messages() {
        writeln!(lines, "message {}", message.full_name()).expect("memory");
        for field in message.fields() {
            writeln!(lines, "{}", described(&field)).expect("memory");
        }
    }
    for of in pool.all_enums() {
        for value in of.values() {
            let name = value.name();
            let number = value.number();
            writeln!(lines, "{}.{name} = {number}", of.full_name()).expect("memory");
        }
    }
    lines
}

fn described(field: &FieldDescriptor) -> String {
    let begin = match (field.cardinality(), field.containing_oneof()) {
        (Cardinality::Repeated, _) => "repeated ".to_owned(),
        (Cardinality::Required, _) => "required ".to_owned(),
        (Cardinality::Optional, Some(of)) => format!("{} ", of.name()),
        (Cardinality::Optional, None) => String::new(),
    };
    let name = field.full_name();
    let number = field.number();
    let kind = field.kind();
    format!("{name} = {number}, {begin}{kind:?}")
}
