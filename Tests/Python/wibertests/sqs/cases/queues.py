"""Queues, with their names, attributes and tags, and the operations that Wiber refuses."""

import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor

from wibertests.rig.checks import expect, until
from wibertests.sqs.support import COUNTS, KEY, MEBIBYTE, Queue, as_strings, endpoint, entries, failure, name_in
from wibertests.sqs.verdicts import INVALID, MISSING, NO_QUEUE, UNSUPPORTED, refused

BAD_NAME, BAD_VALUE = "InvalidAttributeName", "InvalidAttributeValue"
# The lowest value, the default and the highest value. `DelaySeconds` can exceed its limit in SQS.
RANGES = {
    "DelaySeconds": (0, 0, 900),
    "MaximumMessageSize": (1_024, MEBIBYTE, MEBIBYTE),
    "MessageRetentionPeriod": (60, 345_600, 1_209_600),
    "ReceiveMessageWaitTimeSeconds": (0, 0, 20),
    "VisibilityTimeout": (0, 30, 43_200),
}


def listed(site, prefix):
    return [name_in(url) for url in site.sqs.list_queues(QueueNamePrefix=prefix).get("QueueUrls", [])]


def case_defaults(site):
    start = time.time()
    attributes = site.queue("defaults").attributes()
    for name in "CreatedTimestamp", "LastModifiedTimestamp":
        assert start - 5 <= int(attributes.pop(name)) <= time.time() + 5, name
    # botocore's models give no default, and Wiber does not encrypt.
    expect(attributes.pop("SqsManagedSseEnabled", "false"), "false")
    defaults = {name: default for name, (_, default, _) in RANGES.items()} | dict.fromkeys(COUNTS, 0)
    expect(attributes, as_strings(defaults) | {"QueueArn": "arn:aws:sqs:us-east-1:123456789012:defaults"})


def case_urls(site):
    site.queue("urls")
    for node, client in zip(site.cluster.nodes, site.sqs.clients):
        url = f"{endpoint(node)}/123456789012/urls"
        expect(client.get_queue_url(QueueName="urls")["QueueUrl"], url)
        expect(client.get_queue_url(QueueName="urls", QueueOwnerAWSAccountId="123456789012")["QueueUrl"], url)
        expect(client.create_queue(QueueName="urls")["QueueUrl"], url)
        expect(client.list_queues(QueueNamePrefix="urls")["QueueUrls"], [url])
    elsewhere = site.client(KEY, region_name="eu-north-1")
    for url in "urls", "https://sqs.us-east-1.amazonaws.com/000000000000/urls":
        arn = Queue(elsewhere, url).attributes("QueueArn")
        expect(arn, {"QueueArn": "arn:aws:sqs:eu-north-1:123456789012:urls"})


def case_names(site):
    names = ["n", "N", "n" * 80, "-", "_", "0", "Az09-_", "KV_sqs", "OBJ_sqs"]
    for queue in [site.queue(name) for name in names]:
        queue.send(queue.name)
    for name in names:
        queue = Queue(site.sqs, site.sqs.get_queue_url(QueueName=name)["QueueUrl"])
        expect((queue.name, [message["Body"] for message in queue.receive(MaxNumberOfMessages=10)]), (name, [name]))
        assert name in listed(site, name), name
    for name in "n" * 81, "a.b", "a b", "a*", "a>", "a~b", "~KV_sqs", "a/b", "a%2Fb", "a\nb", "a\r\n", "ä", "$JS":
        refused(INVALID, site.sqs.create_queue, QueueName=name)
        refused((INVALID, NO_QUEUE), site.sqs.get_queue_url, QueueName=name)
    refused((INVALID, MISSING), site.sqs.create_queue, QueueName="")
    refused(MISSING, site.sqs.create_queue)
    refused(MISSING, site.sqs.get_queue_url)


def case_plain_topics(site):
    """A topic that is no queue is invisible, and keeps its name."""
    expect(listed(site, "plain"), [])
    refused(NO_QUEUE, site.sqs.get_queue_url, QueueName="plain")
    refused(("QueueAlreadyExists", INVALID), site.sqs.create_queue, QueueName="plain")
    topic = Queue(site.sqs, "plain")
    for call in topic.send, topic.receive, topic.attributes, topic.purge_queue, topic.delete_queue:
        refused(NO_QUEUE, call)
    site.cluster.leader("plain")


def case_repeated_creation(site):
    site.queue("repeated", VisibilityTimeout=45).send("kept")
    site.queue("repeated")
    site.queue("repeated", VisibilityTimeout=45, DelaySeconds=0)
    for name, (_, _, highest) in RANGES.items():
        refused("QueueAlreadyExists", site.queue, "repeated", **{name: highest - 1})
    queue = site.queue("repeated")
    expect((queue.attributes()["VisibilityTimeout"], queue.take()["Body"]), ("45", "kept"))


def case_racing_creation(site):
    barrier = threading.Barrier(50)

    def create(number):
        barrier.wait()
        site.queue("race", VisibilityTimeout=1_800).send(str(number))

    with ThreadPoolExecutor(50) as pool:
        list(pool.map(create, range(50)))
    expect(listed(site, "race"), ["race"])
    expect(sorted(int(message["Body"]) for message in site.queue("race").take_many(50)), list(range(50)))


def case_racing_conflicts(site):
    """Of several creations with different attributes, exactly one succeeds, and the queue has its attributes."""
    with ThreadPoolExecutor(9) as pool:
        errors = list(pool.map(lambda seconds: failure(site.queue, "conflict", VisibilityTimeout=seconds), range(9)))
    expect([error["Error"]["Code"] for error in errors if error], ["QueueAlreadyExists"] * 8)
    expect(site.queue("conflict").attributes()["VisibilityTimeout"], str(errors.index(None)))


def case_attribute_limits(site):
    edited = site.queue("limits")
    for position in 0, 2:
        values = as_strings({name: limits[position] for name, limits in RANGES.items()})
        expect(site.queue(f"limits-{position}", **values).attributes(*values), values)
        for name, value in values.items():
            edited.set(**{name: value})
            expect(edited.attributes(name), {name: value})
        expect(edited.attributes(*values), values)
    for name, (lowest, _, highest) in RANGES.items():
        too_high = 10**12 if name == "DelaySeconds" else highest + 1
        for value in lowest - 1, too_high, "many", "", f"{highest}.5", f"{highest}s", 2**63, 10**30:
            refused(BAD_VALUE, site.queue, "limits-never", **{name: value})
            refused(BAD_VALUE, edited.set, **{name: value})
    for name in "Unknown", "visibilitytimeout", "All", "QueueArn", "CreatedTimestamp", COUNTS[0]:
        refused(BAD_NAME, site.queue, "limits-never", **{name: 1})
        refused(BAD_NAME, edited.set, **{name: 1})
    refused(BAD_VALUE, edited.set, DelaySeconds=1, VisibilityTimeout=-1)
    expect(edited.attributes(*values), values)
    refused(NO_QUEUE, site.sqs.get_queue_url, QueueName="limits-never")
    refused(MISSING, edited.set_queue_attributes)
    edited.set(DelaySeconds=86_400)
    expect(edited.attributes("DelaySeconds"), {"DelaySeconds": "86400"})


def case_attribute_selection(site):
    queue = site.queue("selection")
    expect(queue.get_queue_attributes().get("Attributes", {}), {})
    expect(set(queue.attributes("QueueArn", COUNTS[2], "QueueArn")), {"QueueArn", COUNTS[2]})
    expect(queue.attributes("QueueArn", "All"), queue.attributes())
    expect(queue.attributes("Policy", "RedrivePolicy", "RedriveAllowPolicy", "KmsMasterKeyId"), {})
    refused(BAD_NAME, queue.attributes, "QueueArn", "Unknown")
    created = queue.attributes()["CreatedTimestamp"]
    until(lambda: time.time() > int(created) + 2, "a later second")
    queue.set(VisibilityTimeout=31)
    attributes = queue.attributes()
    expect(attributes["CreatedTimestamp"], created)
    assert int(attributes["LastModifiedTimestamp"]) > int(created), attributes


def case_listing(site):
    names = [f"page-{number}" for number in range(5)]
    for name in reversed(names):
        site.queue(name)
    expect((listed(site, "page-"), listed(site, "page-3"), listed(site, "Page-")), (names, ["page-3"], []))
    assert not {"QueueUrls", "NextToken"} & set(site.sqs.list_queues(QueueNamePrefix="no-such-queue"))
    everything = site.sqs.list_queues()
    assert set(names) <= set(map(name_in, everything["QueueUrls"])) and "NextToken" not in everything, everything
    for size, lengths in (1, [1] * 5), (2, [2, 2, 1]), (5, [5]), (1_000, [5]):
        paginator = site.sqs.get_paginator("list_queues")
        pages = list(paginator.paginate(QueueNamePrefix="page-", PaginationConfig={"PageSize": size}))
        expect([len(page["QueueUrls"]) for page in pages], lengths)
        expect([name_in(url) for page in pages for url in page["QueueUrls"]], names)
    # A token works on another node, also after the deletion of the queues before it.
    first = site.sqs.list_queues(QueueNamePrefix="page-", MaxResults=2)
    for url in first["QueueUrls"]:
        site.sqs.delete_queue(QueueUrl=url)
    rest = site.sqs.list_queues(QueueNamePrefix="page-", MaxResults=9, NextToken=first["NextToken"])
    expect(list(map(name_in, rest["QueueUrls"])), names[2:])
    for size in 0, -1, 1_001:
        refused(INVALID, site.sqs.list_queues, MaxResults=size)
    refused(INVALID, site.sqs.list_queues, MaxResults=1, NextToken="not a token!")


def case_tags(site):
    tags = {"team": "mail", "Team": "", "k" * 128: "v" * 256, "a b.c:/=+-@_ü": "ä ö"}
    queue = Queue(site.sqs, site.sqs.create_queue(QueueName="tags", tags=tags)["QueueUrl"])

    def found():
        return queue.list_queue_tags().get("Tags", {})

    expect(found(), tags)
    # These keys are also those of Wiber's own metadata.
    more = {"team": "billing", "wiber.queue": "no", "_nats.level": "9"}
    queue.tag_queue(Tags=more)
    queue.set(VisibilityTimeout=5)
    expect(found(), tags | more)
    for bad in {"k" * 129: "v"}, {"k": "v" * 257}, {"": "v"}:
        refused((INVALID, MISSING), queue.tag_queue, Tags=bad)
    refused(MISSING, queue.tag_queue)
    refused(MISSING, queue.untag_queue)
    queue.untag_queue(TagKeys=[*more, "absent"])
    expect(found(), {key: value for key, value in tags.items() if key != "team"})
    queue.untag_queue(TagKeys=list(tags))
    expect(found(), {})
    fifty = {f"{number:0128}": "v" * 256 for number in range(50)}
    queue.tag_queue(Tags=fifty)
    expect(found(), fifty)
    queue.send("still a queue")
    expect(queue.take()["Body"], "still a queue")


def case_racing_changes(site):
    """No change of a tag or an attribute undoes another that runs at the same time."""
    queue, keys = site.queue("changes"), list("abcdef")
    with ThreadPoolExecutor(8) as pool:
        calls = [pool.submit(queue.tag_queue, Tags={key: key}) for key in keys]
        calls += [pool.submit(queue.set, **{name: 7}) for name in ("DelaySeconds", "VisibilityTimeout")]
        for call in calls:
            call.result()
    expect(sorted(queue.list_queue_tags()["Tags"]), keys)
    expect(list(queue.attributes("DelaySeconds", "VisibilityTimeout").values()), ["7", "7"])


def case_purge(site):
    queue = site.queue("purge", VisibilityTimeout=600)
    queue.send("running")
    running = queue.take()
    queue.send("waiting", MessageGroupId="acme")
    queue.send("delayed", DelaySeconds=600)
    expect(queue.counts(), (1, 1, 1))
    for _ in range(2):
        queue.purge_queue()
        expect((queue.counts(), queue.receive()), ((0, 0, 0), []))
    refused(INVALID, queue.hide, running, 0)
    queue.send("after")
    queue.finish(running)
    expect(queue.take()["Body"], "after")


def case_deletion(site):
    queue = site.queue("deletion", VisibilityTimeout=600)
    queue.tag_queue(Tags={"old": "tag"})
    queue.send("old")
    old = queue.take()
    queue.delete_queue()
    for client in site.sqs.clients:
        refused(NO_QUEUE, client.get_queue_url, QueueName="deletion")
        expect(listed(site, "deletion"), [])
    handle = {"ReceiptHandle": old["ReceiptHandle"]}
    calls = {
        "send_message": {"MessageBody": "x"},
        "send_message_batch": {"Entries": entries({"MessageBody": "x"})},
        "receive_message": {"WaitTimeSeconds": 20},
        "delete_message": handle,
        "delete_message_batch": {"Entries": entries(handle)},
        "change_message_visibility": handle | {"VisibilityTimeout": 1},
        "change_message_visibility_batch": {"Entries": entries(handle | {"VisibilityTimeout": 1})},
        "get_queue_attributes": {"AttributeNames": ["All"]},
        "set_queue_attributes": {"Attributes": {"DelaySeconds": "1"}},
        "tag_queue": {"Tags": {"a": "b"}},
        "untag_queue": {"TagKeys": ["a"]},
    } | dict.fromkeys(["list_queue_tags", "list_dead_letter_source_queues", "purge_queue", "delete_queue"], {})
    for name, options in calls.items():
        refused(NO_QUEUE, getattr(queue, name), **options)
        refused(MISSING, getattr(site.sqs, name), **options)
    # Programs catch this class, which botocore chooses from the error's name or code.
    client = site.sqs.clients[0]
    try:
        client.get_queue_url(QueueName="deletion")
    except client.exceptions.QueueDoesNotExist:
        pass

    queue = site.queue("deletion")
    expect((queue.counts(), queue.attributes()["VisibilityTimeout"]), ((0, 0, 0), "30"))
    expect(queue.list_queue_tags().get("Tags", {}), {})
    queue.send("new")
    new = queue.take(VisibilityTimeout=600)
    # The handle of the deleted queue has the same position, but must not delete the new message.
    failure(queue.finish, old)
    expect(queue.counts(), (0, 1, 0))
    queue.finish(new)


def case_refusals(site):
    """What Wiber does not offer is refused, and never accepted and ignored."""
    queue, codes = site.queue("refusals"), (UNSUPPORTED, INVALID, BAD_NAME, BAD_VALUE)
    arn = queue.attributes()["QueueArn"]
    for name, value in {
        "Policy": json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "sqs:*"}]}),
        "KmsMasterKeyId": "alias/aws/sqs",
        "SqsManagedSseEnabled": "true",
    }.items():
        refused(codes, site.queue, "refusals-never", **{name: value})
        refused(codes, queue.set, **{name: value})
    expect(listed(site, "refusals"), ["refusals"])
    # Tools send these values to turn a feature off.
    queue.set(Policy="", KmsMasterKeyId="", SqsManagedSseEnabled="false", RedrivePolicy="")

    refused(UNSUPPORTED, queue.add_permission, Label="a", AWSAccountIds=["111122223333"], Actions=["SendMessage"])
    refused(UNSUPPORTED, queue.remove_permission, Label="a")
    refused(INVALID, site.sqs.start_message_move_task, SourceArn=arn)
    refused(INVALID, site.sqs.cancel_message_move_task, TaskHandle="a")
    expect(queue.list_dead_letter_source_queues().get("queueUrls", []), [])
    expect(site.sqs.list_message_move_tasks(SourceArn=arn).get("Results", []), [])
    refused("ResourceNotFoundException", site.sqs.list_message_move_tasks, SourceArn=f"{arn}-never")
    refused(INVALID, site.sqs.list_message_move_tasks, SourceArn=arn, MaxResults=11)
    refused(INVALID, queue.list_dead_letter_source_queues, MaxResults=1_001)
