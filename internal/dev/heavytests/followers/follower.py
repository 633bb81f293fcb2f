"""Prints "ready" once it has a cursor, and then the text of each new event. It parses every "data:" line as JSON."""

import json
import sys
import time
from collections.abc import Iterator
from http.client import HTTPException
from urllib.error import HTTPError
from urllib.request import ProxyHandler, build_opener


def messages(url: str) -> Iterator[dict[str, str]]:
    """Yields the fields of each complete message of one stream."""
    with build_opener(ProxyHandler({})).open(url, timeout=60) as response:
        fields: dict[str, str] = {}
        for line in response:
            if line == b"\n":
                yield fields
                fields = {}
            elif line.endswith(b"\n"):
                name, _, value = line.decode().partition(":")
                fields[name] = value.strip()


def follow(url: str) -> None:
    after = "now"
    while True:
        try:
            for message in messages(f"{url}?after={after}"):
                if after == "now":
                    print("ready", flush=True)
                value = json.loads(message.get("data", "{}"))
                if "text" in value:
                    print(value["text"], flush=True)
                after = message.get("id", after)
        except HTTPError as error:
            if error.code not in (429, 502, 503, 504):
                raise
        except (OSError, HTTPException):
            pass  # The connection has failed, and the cursor is still valid.
        time.sleep(0.2)


if __name__ == "__main__":
    follow(sys.argv[1])
