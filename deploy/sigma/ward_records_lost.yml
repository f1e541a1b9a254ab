title: Records Of Ward Are Lost
id: ca39aad8-4dfc-4d01-aa11-0327d233cb75
status: test
description: >-
    Events of a gateway will never arrive, records were deleted before they were sent, or an audit log
    no longer has a line that was sent.
tags:
    - attack.t1070
logsource:
    product: ward
    definition: The collector's records in the format ocsf
detection:
    selection:
        class_uid: 6008
        metadata.event_code:
            - events_lost
            - sequence_gap
            - store_lost
            - stream_gap
            - stream_rewound
    condition: selection
falsepositives:
    - A full disk, a restored backup, or a new destination of an old collector
level: high
