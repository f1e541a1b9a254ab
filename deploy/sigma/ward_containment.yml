title: Medical Device Contained Or Released
id: c4b00704-626a-414d-8bb0-25d011b4cb19
status: test
description: >-
    An operator has changed what a device may communicate. `unmapped.order` has level and case.
logsource:
    product: ward
    definition: The collector's records in the format ocsf
detection:
    selection:
        class_uid: 6003
        api.operation:
            - ContainDevice
            - RevokeDevice
            - ReleaseDevice
        status_id: 1
    condition: selection
falsepositives:
    - An exercise
level: high
