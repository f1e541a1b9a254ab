title: Secret Read From Ward
id: ec35e8f0-13b7-4fa9-8cef-973b78dd472f
status: test
description: >-
    Somebody has read a stored secret, such as the password of a device.
tags:
    - attack.credential-access
    - attack.t1555
logsource:
    product: ward
    definition: The collector's records in the format ocsf
detection:
    selection:
        class_uid: 6003
        api.operation: ReadSecret
        status_id: 1
    condition: selection
falsepositives:
    - Maintenance; compare the reason in the record with the work order
level: medium
