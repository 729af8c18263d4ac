"""Writers, readers and watchers of ConfigMaps, and their history in the format of `robustness check`."""

import bisect
import http.client
import itertools
import json
import threading
import time

from lab import tls_of

PATH = "/api/v1/namespaces/default/configmaps"
SELECTED = f"{PATH}?labelSelector=load"
KEYS = ["k0", "k1", "k2"]
TIMEOUT = 1
SETUP_TIMEOUT = 60
PAUSE = 0.03
FAILURES = (OSError, ValueError, http.client.HTTPException)


def version(of):
    return int(of["metadata"]["resourceVersion"])


class Load:
    """One client for each address, and a watcher that goes from one to the next."""

    def __init__(self, kubeconfig, addresses):
        self.tls, self.addresses = tls_of(kubeconfig), addresses
        self.lines, self.numbers, self.done = [], itertools.count(1), threading.Event()
        # Begin, end and address of each acknowledged write; the key of every version that was seen.
        self.writes, self.versions = [], {}
        first = self.connect(addresses[0])
        first.timeout = SETUP_TIMEOUT
        self.watched = version(self.request(first, "GET", SELECTED))
        for key in KEYS:
            self.put(first, key, "POST", PATH)
        self.clients = [threading.Thread(target=self.work, args=[one], daemon=True) for one in addresses]
        self.watching = True
        self.watcher = threading.Thread(target=self.watch, daemon=True)
        for thread in [*self.clients, self.watcher]:
            thread.start()

    def connect(self, address):
        return http.client.HTTPSConnection(address, 6443, context=self.tls, timeout=TIMEOUT)

    def request(self, connection, method, path, body=None):
        connection.request(method, path, body and json.dumps(body), {"Content-Type": "application/json"})
        response = connection.getresponse()
        if response.status >= 300:
            raise ValueError(response.read())
        return json.load(response)

    def invoke(self, connection, request, *arguments):
        if not connection.sock:
            connection.connect()
        op = next(self.numbers)
        self.lines.append(dict(type="invoke", op=op, client=op, member=connection.host, request=request))
        answer = self.request(connection, *arguments)
        self.lines.append(dict(type="return", op=op, found=answer))
        for one in answer.get("items", [answer]):
            self.versions[version(one)] = one["metadata"]["name"]

    def put(self, connection, key, method, path):
        value, begun = f"v{next(self.numbers)}", time.monotonic()
        body = {"metadata": {"name": key, "labels": {"load": ""}}, "data": {"value": value}}
        self.invoke(connection, dict(kind="put", key=key, value=value, lease=0, prev_kv=False), method, path, body)
        self.writes.append((begun, time.monotonic(), connection.host))

    def work(self, address):
        connection, keys = self.connect(address), itertools.cycle(KEYS)
        read = dict(kind="range", key="k", end="l", revision=0, limit=0, serializable=False)
        while not self.done.wait(PAUSE):
            try:
                self.put(connection, key := next(keys), "PUT", f"{PATH}/{key}")
                self.invoke(connection, read, "GET", SELECTED)
            except FAILURES:
                connection.close()

    def watch(self):
        """Begins anew only if the version has expired everywhere, as after a restart of all servers."""
        while self.watching:
            self.follow(next(self.numbers))
            self.watched = max(self.versions.copy())

    def follow(self, watch):
        """All connections are one watch in the history, so a gap or a repetition between them is a fault."""
        opened = dict(key="k", end="l", after=self.watched, prev_kv=False, continues=None)
        self.lines.append(dict(type="watch_opened", watch=watch, client=0, member="any", **opened))
        self.lines.append(dict(type="watch_answered", watch=watch, answer=dict(answer="created", revision=1)))
        expired = set()
        for address in itertools.takewhile(lambda _: self.watching, itertools.cycle(self.addresses)):
            connection = self.connect(address)
            try:
                connection.request("GET", f"{SELECTED}&watch=1&timeoutSeconds=3&resourceVersion={self.watched}")
                for event in map(json.loads, connection.getresponse()):
                    if event.get("object", event).get("code") == 410:
                        if address in expired:
                            return self.lines.append(dict(type="watch_closed", watch=watch, reason="expired"))
                        expired.add(address)
                    elif event.get("type") in ("ADDED", "MODIFIED"):
                        expired.clear()
                        self.lines.append(dict(type="watch_answered", watch=watch, found=event["object"]))
                        self.watched = version(event["object"])
                        self.versions[self.watched] = event["object"]["metadata"]["name"]
            except FAILURES:
                time.sleep(PAUSE)
            connection.close()

    def longest_gap(self, since, address=None):
        """Longest time without an acknowledged write, at one address or at any."""
        ends = sorted(end for _, end, at in self.writes if end > since and address in (None, at))
        return max(later - earlier for earlier, later in zip([since, *ends], ends))

    def has_written(self, since, address):
        return any(begun > since and at == address for begun, _, at in self.writes)

    def save(self, path):
        """The checkers expect revisions without gaps, so a version becomes its rank among the load's."""
        order = sorted(self.versions)
        of_key = {key: [one for one in order if self.versions[one] == key] for key in KEYS}

        def revision(number):
            return 1 + bisect.bisect_right(order, number)

        def pair(found):
            key, number = found["metadata"]["name"], version(found)
            revisions = dict(create_revision=revision(of_key[key][0]), mod_revision=revision(number))
            count = bisect.bisect_right(of_key[key], number)
            return dict(key=key, value=found["data"]["value"], version=count, lease=0, **revisions)

        with path.open("w") as file:
            for at, line in enumerate(self.lines):
                found = line.pop("found", None)
                if "after" in line:
                    line["start_revision"] = revision(line.pop("after")) + 1
                elif found and line["type"] == "watch_answered":
                    events = [dict(delete=False, kv=pair(found), prev_kv=None)]
                    line["answer"] = dict(answer="events", revision=revision(version(found)), events=events)
                elif found:
                    body = dict(kind="put", prev_kv=None)
                    if "items" in found:
                        pairs = [pair(item) for item in found["items"]]
                        body = dict(kind="range", kvs=pairs, count=len(pairs), more=False)
                    line["outcome"] = {"done": dict(revision=revision(version(found)), body=body)}
                print(json.dumps(dict(at=at, **line)), file=file)
