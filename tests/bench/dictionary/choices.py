"""Seeded choices for the generated objects. Names are random, so that the dictionary learns the API and not an application."""

import random
import string
import time
import uuid
from typing import Any


class Choices(random.Random):
    def word(self) -> str:
        return "".join(self.choice("bccddfghklllmmnnnpprrrssstttvw") + self.choice("aaeeeiioou") for _ in range(5))[:self.randint(4, 9)]

    def name(self) -> str:
        return "-".join(self.word() for _ in range(self.randint(1, 2)))

    def one(self, words: str) -> str:
        return self.choice(words.split())

    def some(self, share: float, fields: dict[str, Any]) -> dict[str, Any]:
        """Keeps each field with the probability `share`."""
        return {key: value for key, value in fields.items() if self.random() < share}

    def one_field(self, **fields: object) -> dict[str, Any]:
        return dict([self.choice(list(fields.items()))])

    def digest(self) -> str:
        return self.randbytes(32).hex()

    def uid(self) -> str:
        return str(uuid.UUID(bytes=self.randbytes(16), version=4))

    def version(self) -> str:
        return f"{self.choice(('', 'v'))}{self.randrange(4)}.{self.randrange(30)}.{self.choice(string.digits)}"

    def domain(self) -> str:
        return f"{self.word()}.{self.one('io io com')}"

    def repository(self) -> str:
        return f"{self.domain()}/{self.word()}/{self.name()}"

    def address(self) -> str:
        return f"{self.one('10.0 10.42 10.128 10.244 172.20 192.168')}.{self.randrange(256)}.{self.randrange(2, 255)}"

    def port(self) -> int:
        return self.choice((80, 443, 8080, 8080, 8443, 9090, self.randrange(1024, 16000), self.randrange(1024, 10000)))

    def seconds(self) -> int:
        """A time between 2024 and 2036."""
        return self.randrange(1_704_067_200, 2_082_758_400)

    def time(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.seconds()))

    def labels(self, name: str) -> dict[str, str]:
        if self.randrange(3) == 0:
            return {self.one("app app k8s-app name"): name} | self.some(0.25, {
                "version": self.version(), "component": self.word(), "release": self.name(), "tier": self.one("backend frontend"),
                "environment": self.one("production staging"), self.word(): self.word()})
        return {"app.kubernetes.io/name": name} | self.some(0.6, {
            "app.kubernetes.io/instance": self.name(), "app.kubernetes.io/component": self.one("controller server worker webhook"),
            "app.kubernetes.io/managed-by": "Helm", "app.kubernetes.io/part-of": self.word(), "app.kubernetes.io/version": self.version(),
            "helm.sh/chart": f"{name}-{self.version()}"})
