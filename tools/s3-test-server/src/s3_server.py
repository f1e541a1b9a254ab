"""moto's S3 server, with one user, whose signature each request must have. Besides BUCKET there are
BUCKET-versions, which keeps versions, and BUCKET-locked, which lets none of them go for a day. As a
bucket with Object Lock demands it, no file is taken without a checksum.

    s3_server.py DIR BUCKET

It writes the user's credentials to DIR/credentials and its port to DIR/port. What DIR/answer says
happens to the requests that come after: `503` refuses them, `cut` breaks their connections when
half of what the client sends is there, `hold` keeps the second part of a file until the word
changes, `replace` takes files that must not be there yet, as a store that ignores If-None-Match.
`retain` refuses to delete versions, as Object Lock does, and `files` answers a request for
versions with an empty list of files.
"""

import os
import socket
import sys
import threading
import time

import boto3
from moto import settings
from moto.backends import get_backend
from moto.iam import access_control
from moto.moto_server.werkzeug_app import DomainDispatcherApplication, create_backend_app
from werkzeug.serving import WSGIRequestHandler, make_server

ANYTHING = """{"Version": "2012-10-17", "Statement": [
    {"Effect": "Allow", "Action": "*", "Resource": "*"}]}"""


NO_CHECKSUM = b"<Error><Code>InvalidRequest</Code></Error>"
NO_FILES = b"<ListBucketResult></ListBucketResult>"


class Request(access_control.S3IAMRequest):
    """Clients sign a slash in a query as %2F; moto checks what it has decoded."""

    def __init__(self, path, **others):
        path, mark, query = path.partition("?")
        super().__init__(path=path + mark + query.replace("/", "%2F"), **others)


class Quiet(WSGIRequestHandler):
    protocol_version = "HTTP/1.1"

    def log(self, *_):
        pass


class Faults:
    """Does to requests what the file says, and tells so in DIR/done-503 and the like."""

    def __init__(self, app, folder):
        self.app, self.folder = app, folder

    def answer(self):
        try:
            with open(os.path.join(self.folder, "answer")) as file:
                return file.read().strip()
        except FileNotFoundError:
            return ""

    def tell(self, answer):
        open(os.path.join(self.folder, f"done-{answer}"), "w").close()

    def __call__(self, environ, start):
        answer = self.answer()
        length = int(environ.get("CONTENT_LENGTH") or 0)
        if answer == "503":
            self.tell(answer)
            environ["wsgi.input"].read(length)
            start("503 Slow Down", [("Content-Length", "0")])
            return [b""]
        if answer == "cut":
            self.tell(answer)
            environ["wsgi.input"].read(length // 2)
            environ["werkzeug.socket"].shutdown(socket.SHUT_RDWR)
            raise ConnectionError("cut, as the test has it")
        if answer == "hold" and "partNumber=2" in environ["QUERY_STRING"]:
            self.tell(answer)
            while self.answer() == "hold":
                time.sleep(0.01)
        if answer == "retain" and environ["QUERY_STRING"].startswith("versionId="):
            start("403 Forbidden", [("Content-Length", "0")])
            return [b""]
        if answer == "files" and environ["QUERY_STRING"].startswith("versions="):
            start("200 OK", [("Content-Length", str(len(NO_FILES)))])
            return [NO_FILES]
        names = [name.lower() for name in environ]
        sums = [name for name in names if "content_md5" in name or "x_amz_checksum_" in name]
        if environ["REQUEST_METHOD"] == "PUT" and length and not sums:
            environ["wsgi.input"].read(length)
            start("400 Bad Request", [("Content-Length", str(len(NO_CHECKSUM)))])
            return [NO_CHECKSUM]
        # Amazon's store takes any of them; moto looks for this one.
        environ.setdefault("HTTP_X_AMZ_SDK_CHECKSUM_ALGORITHM", "SHA256")
        if answer == "replace" and environ.get("HTTP_IF_NONE_MATCH") == "*":
            bucket, key = environ["PATH_INFO"].lstrip("/").split("/", 1)
            get_backend("s3")["123456789012"]["aws"].delete_object(bucket, key)
        return self.app(environ, start)


def write(path, text):
    with open(path + ".tmp", "w", opener=lambda p, f: os.open(p, f, 0o600)) as file:
        file.write(text)
    os.rename(path + ".tmp", path)


def main(folder, bucket):
    app = Faults(DomainDispatcherApplication(create_backend_app), folder)
    server = make_server("127.0.0.1", 0, app, threaded=True, request_handler=Quiet)
    threading.Thread(target=server.serve_forever, daemon=True).start()

    def client(service):
        return boto3.client(
            service,
            endpoint_url=f"http://127.0.0.1:{server.port}",
            region_name="us-east-1",
            aws_access_key_id="founder",
            aws_secret_access_key="founder",
        )

    s3 = client("s3")
    s3.create_bucket(Bucket=bucket)
    s3.create_bucket(Bucket=f"{bucket}-versions")
    s3.put_bucket_versioning(
        Bucket=f"{bucket}-versions", VersioningConfiguration={"Status": "Enabled"}
    )
    s3.create_bucket(Bucket=f"{bucket}-locked", ObjectLockEnabledForBucket=True)
    s3.put_object_lock_configuration(
        Bucket=f"{bucket}-locked",
        ObjectLockConfiguration={
            "ObjectLockEnabled": "Enabled",
            "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}},
        },
    )
    iam = client("iam")
    iam.create_user(UserName="core-1")
    iam.put_user_policy(UserName="core-1", PolicyName="anything", PolicyDocument=ANYTHING)
    key = iam.create_access_key(UserName="core-1")["AccessKey"]
    access_control.S3IAMRequest = Request
    settings.INITIAL_NO_AUTH_ACTION_COUNT = 0
    credentials = (
        f"[default]\naws_access_key_id = {key['AccessKeyId']}\n"
        f"aws_secret_access_key = {key['SecretAccessKey']}\n"
    )
    write(os.path.join(folder, "credentials"), credentials)
    write(os.path.join(folder, "port"), str(server.port))
    threading.Event().wait()


main(sys.argv[1], sys.argv[2])
