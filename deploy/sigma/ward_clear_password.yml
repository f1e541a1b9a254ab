title: Medical Device Sends A Password In Clear
id: 777b3197-48e0-4002-99fa-65b0f0d2553b
status: test
description: >-
    A gateway has seen a password on a connection without TLS. The record never has the password.
tags:
    - attack.credential-access
    - attack.t1040
logsource:
    product: ward
    definition: The collector's records in the format ocsf
detection:
    selection:
        class_uid: 2004
        metadata.event_code:
            - finding_opened
            - finding_reopened
            - finding_expired
        unmapped.rule: clear-password
    condition: selection
falsepositives:
    - A device that supports nothing else; accept the finding until a date
level: high
