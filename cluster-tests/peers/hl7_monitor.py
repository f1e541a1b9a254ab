"""python-hl7's client as a monitor: sends until it is ended, in turn on one lasting connection and on a new one.
Prints a line for each round that was answered, and ends at the first failure."""

import itertools
import sys
import time

from hl7.client import MLLPClient

HOST, PORT = sys.argv[1], int(sys.argv[2])


def send(client, number):
    answer = client.send_message(f"MSH|^~\\&|MON|ICU|EHR|HOSP|20261124120000||ORU^R01|M{number}|P|2.5\r")
    assert f"MSA|AA|M{number}".encode() in answer, answer


with MLLPClient(HOST, PORT) as lasting:
    for number in itertools.count():
        send(lasting, number)
        with MLLPClient(HOST, PORT) as new:
            send(new, number)
        print("answered", flush=True)
        time.sleep(0.05)
