title: Denied Call To Ward
id: 54919d00-9faa-4955-8b63-ce214ef3b831
name: ward_denied_call
status: test
description: >-
    The key service has denied a call. The second rule of this file counts these.
logsource:
    product: ward
    definition: The collector's records in the format ocsf
detection:
    selection:
        class_uid: 6003
        unmapped.outcome: denied
    condition: selection
falsepositives:
    - A single mistake
level: informational
---
title: Many Denied Calls To Ward By One Identity
id: 2bfb6f09-37af-438b-b3b8-b1447fc3de8e
status: test
description: >-
    One identity tries what its policies forbid. Remove repeated records by `metadata.uid` first.
correlation:
    type: event_count
    rules:
        - ward_denied_call
    group-by:
        - actor.user.name
    timespan: 5m
    condition:
        gte: 20
falsepositives:
    - An application whose policy was deleted
level: high
