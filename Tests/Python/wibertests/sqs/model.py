"""Compares each response with botocore's service model. botocore itself ignores unknown and missing fields."""

import json
from xml.etree import ElementTree

from wibertests.rig.paths import ROOT
from wibertests.sqs.signing import JSON_TYPE
from wibertests.sqs.verdicts import fault

# ./dev installs the last botocore with the query encoding here.
QUERY_PACKAGES = ROOT / ".build/clients/botocore-query"
NAMESPACE = "{http://queue.amazonaws.com/doc/2012-11-05/}"
JSON_TYPES = {"string": str, "blob": str, "boolean": bool, "integer": int, "long": int, "list": list}
CALLED = set()
# The types of the errors that the model does not list.
COMMON_TYPES = {
    "AccessDenied": "AccessDeniedException",
    "InvalidClientTokenId": "UnrecognizedClientException",
    "InvalidParameterValue": "InvalidParameterValueException",
    "MissingParameter": "MissingRequiredParameterException",
    "SignatureDoesNotMatch": "InvalidSignatureException",
}


def error_names():
    """Maps codes to the names of errors. Only the query model has the codes."""
    model = json.loads((QUERY_PACKAGES / "botocore/data/sqs/2012-11-05/service-2.json").read_text())
    errors = {name: shape for name, shape in model["shapes"].items() if shape.get("exception")}
    return {shape.get("error", {}).get("code", name): name for name, shape in errors.items()}


ERROR_NAMES = error_names()


def watch(client):
    client.meta.events.register("after-call.sqs", compare)


def compare(http_response, parsed, model, **_):
    CALLED.add(model.name)
    is_json = model.service_model.protocol == "json"
    problems = []
    if not parsed["ResponseMetadata"].get("RequestId"):
        problems.append("no request ID")
    if not http_response.headers.get("Content-Type", "").startswith(JSON_TYPE if is_json else "text/xml"):
        problems.append("another Content-Type")
    elif http_response.status_code != 200:
        problems += (json_error if is_json else xml_error)(http_response, parsed["Error"])
    elif is_json:
        problems += json_value(json.loads(http_response.content or "{}"), model.output_shape)
    else:
        problems += xml_response(ElementTree.fromstring(http_response.content), model)
    for problem in problems:
        fault(f"The response to {model.name} has {problem}: {http_response.content!a:.400}")


def json_error(response, error):
    body, code = json.loads(response.content), error["Code"]
    if response.headers.get("x-amzn-query-error") != f"{code};Sender":
        yield "a wrong header x-amzn-query-error"
    if code in ERROR_NAMES and body.get("__type") != f"com.amazonaws.sqs#{ERROR_NAMES[code]}":
        yield "a wrong __type"
    if code in COMMON_TYPES and body.get("__type") != f"com.amazon.coral.service#{COMMON_TYPES[code]}":
        yield "a wrong __type"
    if not body.get("message"):
        yield "no message"


def xml_error(response, error):
    if ElementTree.fromstring(response.content).tag != f"{NAMESPACE}ErrorResponse":
        yield "a wrong root element"
    if error.get("Type") != "Sender" or not error.get("Message"):
        yield "a wrong Type, or no Message"


def json_value(value, shape):
    if shape is None:
        yield from ["fields, although the operation has no output"] * bool(value)
    elif type(value) is not JSON_TYPES.get(shape.type_name, dict):
        yield f"a wrong type for {shape.name}"
    elif shape.type_name == "list":
        for item in value:
            yield from json_value(item, shape.member)
    elif shape.type_name == "map":
        for key, item in value.items():
            if shape.key.enum and key not in shape.key.enum:
                yield f"the unknown key {key}"
            yield from json_value(item, shape.value)
    elif shape.type_name == "structure":
        yield from (f"no {name}" for name in shape.required_members if name not in value)
        for name, item in value.items():
            yield from json_value(item, shape.members[name]) if name in shape.members else [f"the unknown field {name}"]


def xml_response(root, operation):
    wrapper = [f"{operation.name}Result"] * bool(operation.output_shape)
    tags = [element.tag.removeprefix(NAMESPACE) for element in (root, *root)]
    if not root.tag.startswith(NAMESPACE) or tags != [f"{operation.name}Response", *wrapper, "ResponseMetadata"]:
        yield f"the elements {tags}"
    elif wrapper:
        yield from xml_value(root[0], operation.output_shape)


def xml_value(element, shape):
    """All lists and maps of SQS are flattened, so `element` is one of their items."""
    if shape.type_name == "list":
        yield from xml_value(element, shape.member)
        return
    members, required = {}, []
    if shape.type_name == "map":
        members = {part.serialization["name"]: part for part in (shape.key, shape.value)}
        required = list(members)
    elif shape.type_name == "structure":
        members = {xml_name(name, member): member for name, member in shape.members.items()}
        required = [name for name in shape.required_members if name in members]
    yield from (f"no {name}" for name in required if element.find(NAMESPACE + name) is None)
    for child in element:
        name = child.tag.removeprefix(NAMESPACE)
        yield from xml_value(child, members[name]) if name in members else [f"the unknown element {name}"]


def xml_name(name, shape):
    own = shape.serialization.get("name", name)
    return shape.member.serialization.get("name", own) if shape.type_name == "list" else own
