title: Medical Device Traffic Past The Tunnel
id: 02af895e-f4fd-48f0-ad6a-2bb848eab613
status: test
description: >-
    An edge gateway has sent a flow to its server in plain text. Whoever can interrupt the tunnel can
    cause this for a device whose fail mode permits it.
tags:
    - attack.credential-access
    - attack.t1557
logsource:
    product: ward
    definition: The collector's records in the format ocsf
detection:
    selection:
        class_uid: 4001
        metadata.event_code: plaintext_fallback
    condition: selection
falsepositives:
    - An outage of all core gateways
level: high
