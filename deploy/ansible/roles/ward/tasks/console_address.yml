---
- name: Read the fingerprint of the certificate that the console serves
  ansible.builtin.command:
    cmd: python3 - {{ ward_plan.services.console.listen | quote }}
    stdin: |
      import hashlib, ssl, sys
      host, _, port = sys.argv[1].rpartition(":")
      certificate = ssl.get_server_certificate((host.strip("[]"), int(port)))
      print(hashlib.sha256(ssl.PEM_cert_to_DER_cert(certificate)).hexdigest())
  register: ward_console_certificate
  changed_when: false
  when: ward_plan.services.console.listen is truthy
