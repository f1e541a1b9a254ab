<!-- A case in the format of OASIS's, for the test of the player. -->
<KMIP>
  <RequestMessage>
    <RequestHeader>
      <ProtocolVersion>
        <ProtocolVersionMajor type="Integer" value="1"/>
        <ProtocolVersionMinor type="Integer" value="2"/>
      </ProtocolVersion>
      <BatchCount type="Integer" value="2"/>
    </RequestHeader>
    <BatchItem>
      <Operation type="Enumeration" value="Register"/>
      <RequestPayload>
        <ObjectType type="Enumeration" value="SecretData"/>
        <SecretData>
          <SecretDataType type="Enumeration" value="Seed"/>
          <KeyBlock>
            <KeyFormatType type="Enumeration" value="Opaque"/>
            <KeyValue><KeyMaterial type="ByteString" value="c0ffee"/></KeyValue>
          </KeyBlock>
        </SecretData>
      </RequestPayload>
    </BatchItem>
    <BatchItem>
      <Operation type="Enumeration" value="Get"/>
      <RequestPayload/>
    </BatchItem>
  </RequestMessage>

  <ResponseMessage>
    <ResponseHeader>
      <ProtocolVersion>
        <ProtocolVersionMajor type="Integer" value="1"/>
        <ProtocolVersionMinor type="Integer" value="2"/>
      </ProtocolVersion>
      <TimeStamp type="DateTime" value="$NOW"/>
      <BatchCount type="Integer" value="2"/>
    </ResponseHeader>
    <BatchItem>
      <Operation type="Enumeration" value="Register"/>
      <ResultStatus type="Enumeration" value="Success"/>
      <ResponsePayload>
        <UniqueIdentifier type="TextString" value="$UNIQUE_IDENTIFIER_0"/>
      </ResponsePayload>
    </BatchItem>
    <BatchItem>
      <Operation type="Enumeration" value="Get"/>
      <ResultStatus type="Enumeration" value="Success"/>
      <ResponsePayload>
        <ObjectType type="Enumeration" value="SecretData"/>
        <UniqueIdentifier type="TextString" value="$UNIQUE_IDENTIFIER_0"/>
        <SecretData>
          <SecretDataType type="Enumeration" value="Seed"/>
          <KeyBlock>
            <KeyFormatType type="Enumeration" value="Opaque"/>
            <KeyValue><KeyMaterial type="ByteString" value="c0ffee"/></KeyValue>
          </KeyBlock>
        </SecretData>
      </ResponsePayload>
    </BatchItem>
  </ResponseMessage>
</KMIP>
