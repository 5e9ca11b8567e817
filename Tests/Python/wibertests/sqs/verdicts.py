"""Collects the faults of the conformance suite, so that one run shows all rows of a table that fail."""

import traceback
from pathlib import Path

from wibertests.sqs.support import failure

FAULTS = []
INVALID = "InvalidParameterValue"
MISSING = "MissingParameter"
NO_QUEUE = "AWS.SimpleQueueService.NonExistentQueue"
UNSUPPORTED = "AWS.SimpleQueueService.UnsupportedOperation"
BAD_HANDLE = "ReceiptHandleIsInvalid"
DENIED = "AccessDenied"
STATUSES = dict.fromkeys(
    [DENIED, "InvalidClientTokenId", "SignatureDoesNotMatch", "MissingAuthenticationToken"], 403
) | {"ResourceNotFoundException": 404}


def fault(description):
    """Records a fault, with the line of the case that has found it."""
    frames = [frame for frame in traceback.extract_stack() if Path(frame.filename).parent.name == "cases"]
    FAULTS.append("".join(f"{Path(frame.filename).name}:{frame.lineno}: " for frame in frames[-1:]) + description)


def judge(codes, status, code, context):
    """`codes` is the code of an error, or a tuple of codes where AWS documents no single one."""
    codes = (codes,) if isinstance(codes, str) else codes
    if code not in codes or status != STATUSES.get(code, 400):
        fault(f"expected {' or '.join(codes)}, found {status} {code}: {context}")


def refused(codes, call, *arguments, **options):
    """Expects that a call of boto3 fails, and returns the error's message."""
    response = failure(call, *arguments, **options) or {"Error": {}, "ResponseMetadata": {"HTTPStatusCode": 200}}
    status, error = response["ResponseMetadata"]["HTTPStatusCode"], response["Error"]
    judge(codes, status, error.get("Code"), f"{(arguments, options)!a:.300} {error.get('Message')!a:.300}")
    return error.get("Message", "")


def rejected(codes, reply, context=""):
    """Expects that the reply to a raw request is an error."""
    judge(codes, reply.status, reply.code, f"{context!a:.300} {reply.body!a:.300}")


def outcomes(response):
    """Returns the code of each entry of a batch in the order of their IDs, with `None` for a success."""
    found = [(entry["Id"], None) for entry in response.get("Successful", [])]
    for entry in response.get("Failed", []):
        assert entry["SenderFault"] and entry["Message"], entry
        found.append((entry["Id"], entry["Code"]))
    return [code for _, code in sorted(found, key=lambda pair: pair[0])]
