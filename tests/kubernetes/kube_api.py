"""A small client of Kubernetes' API."""

import base64
import http.client
import json
import ssl
import threading
from pathlib import Path

import testenv
import yaml


class Refused(Exception):
    """The API server has answered with an error."""

    def __init__(self, status: int, text: str):
        super().__init__(f"{status}: {text}")
        self.status = status


UNAVAILABLE = (OSError, http.client.HTTPException, Refused)


def credentials(kubeconfig: Path, scratch: Path) -> ssl.SSLContext:
    config = yaml.safe_load(kubeconfig.read_text(encoding="utf-8"))
    user = config["users"][0]["user"]
    scratch.write_bytes(base64.b64decode(user["client-certificate-data"]) + base64.b64decode(user["client-key-data"]))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.load_verify_locations(cadata=base64.b64decode(config["clusters"][0]["cluster"]["certificate-authority-data"]).decode())
    context.load_cert_chain(scratch)
    return context


class Api:
    """The API server at one address. Each thread has its own connection."""

    def __init__(self, address: str, context: ssl.SSLContext, port: int = 6443):
        self._address, self._context, self._local = (address, port), context, threading.local()

    def call(self, method: str, path: str, body: dict | None = None) -> dict:
        """Raises one of UNAVAILABLE if the request fails. PATCH is a merge patch."""
        text = self.text(method, path, body)
        return json.loads(text) if text.startswith("{") else {}

    def text(self, method: str, path: str, body: dict | None = None) -> str:
        """The same, for a response that need not be JSON."""
        used = getattr(self._local, "connection", None)
        connection = used or http.client.HTTPSConnection(*self._address, timeout=15 * testenv.time_scale(), context=self._context)
        self._local.connection = None
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        try:
            connection.request(method, path, body and json.dumps(body), {"Content-Type": kind, "Accept": "application/json"})
            response = connection.getresponse()
            text = response.read().decode()
        except UNAVAILABLE:
            connection.close()
            if used and method == "GET":  # the server may have been restarted since the last request
                return self.text(method, path)
            raise
        self._local.connection = connection
        if response.status >= 300:
            raise Refused(response.status, text)
        return text

    def items(self, path: str) -> list:
        return self.call("GET", path)["items"] or []

    def find(self, path: str) -> dict | None:
        """Returns an object, or None if it does not exist."""
        try:
            return self.call("GET", path)
        except Refused as error:
            if error.status != 404:
                raise
        return None

    def is_ready(self) -> bool:
        try:
            self.call("GET", "/readyz")
        except UNAVAILABLE:
            return False
        return True

    def everything(self) -> dict:
        """Returns all stored objects of all kinds, by `resource/namespace/name`."""
        groups = ["/api/v1", *(f"/apis/{group['preferredVersion']['groupVersion']}" for group in self.call("GET", "/apis")["groups"])]
        return {f"{resource['name']}/{item['metadata'].get('namespace', '')}/{item['metadata']['name']}": item
                for group in groups for resource in self.call("GET", group)["resources"]
                if "watch" in resource["verbs"] for item in self.items(f"{group}/{resource['name']}")}
