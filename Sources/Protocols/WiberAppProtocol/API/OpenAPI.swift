import WiberBase
import WiberJSON

/// Describes the routes in the format of OpenAPI 3.0.
public enum OpenAPI {
    private static let duration = #"{"type":"string","pattern":"^[0-9]+(ms|s|m|h)?$"}"#
    static let text = #"{"type":"string"}"#
    static let count = #"{"type":"integer","minimum":0}"#
    static let flag: String = #"{"type":"boolean"}"#
    private static let bytes = #"{"schema":{"type":"string","format":"binary"}}"#

    /// The statuses of the problems that any route but the description can answer with.
    private static let problemStatuses = [
        400, 401, 403, 404, 408, 409, 410, 412, 413, 422, 429, 431, 502, 503, 504, 507,
    ]

    /// Returns the document for a node of this version.
    public static func document(version: String) -> Response {
        Response(200) { json in
            json.field("openapi", "3.0.3")
            json.object("info") { json in
                json.field("title", "Wiber for applications")
                json.field("version", version)
                json.field(
                    "description",
                    "Publish, pull, manage jobs, follow topics, and use buckets."
                )
            }
            json.raw("security", #"[{"bearer":[]},{"basic":[]},{}]"#)
            json.object("paths") { json in
                for route in Route.allCases
                where Route.allCases.first(where: { $0.path == route.path }) == route {
                    json.object(route.path) { json in
                        for same in Route.allCases where same.path == route.path {
                            json.object(same.method.lowercased()) { describe(same, into: &$0) }
                        }
                    }
                }
            }
            json.object("components", writeComponents)
        }
    }

    private static func describe(_ route: Route, into json: inout JSONWriter) {
        json.field("operationId", route.rawValue)
        json.field("summary", summary(of: route))
        if route == .describe { json.raw("security", "[]") }
        json.array("parameters", parameters(of: route)) { json, parameter in
            json.object { json in
                json.field("name", parameter.name)
                json.field("in", parameter.place)
                json.field("description", parameter.meaning)
                if parameter.place == "path" || route == .rescheduleJob && parameter.name == "delay"
                {
                    json.field("required", true)
                }
                json.raw("schema", parameter.schema)
            }
        }
        if route.takesBody { json.raw("requestBody", body(of: route)) }
        json.object("responses") { json in
            for (status, response) in successes(of: route) { json.raw("\(status)", response) }
            for status in route == .describe ? [400, 403] : problemStatuses {
                json.raw("\(status)", ##"{"$ref":"#/components/responses/Problem"}"##)
            }
        }
    }

    private static func body(of route: Route) -> String {
        guard route != .addJobs else { return #"{"required":true,\#(json("NewJobs"))}"# }
        let value = #"{"application/json":{"schema":{}}}"#
        let (meaning, content) =
            if route == .ack {
                (
                    "The result of a job, up to 1020 KiB. Other bytes than JSON need `result`.",
                    #"{"application/json":{"schema":{}},"application/octet-stream":\#(bytes)}"#
                )
            } else if route == .extend {
                ("The progress of a job, up to 1 KiB.", value)
            } else if route == .retry || route == .release || route == .terminate {
                ("The error, if it is too long for `reason`.", #"{"text/plain":\#(bytes)}"#)
            } else {
                ("The payload.", #"{"application/octet-stream":\#(bytes)}"#)
            }
        return #"{"description":"\#(meaning)","content":\#(content)}"#
    }

    private static func summary(of route: Route) -> String {
        switch route {
        case .publish: "Store a message. Success means that a majority has synced it to disk."
        case .next: "Wait for a consumer's next message, and return it as the content."
        case .pull: "Wait for a consumer's next messages, and return them as JSON."
        case .ack: "Acknowledge a message, so that it is not delivered again."
        case .extend: "Start the ack wait of a message, or the lease of a job, again."
        case .retry: "Report a failed attempt, so that the message is delivered again."
        case .release: "Hand a job back, so that its attempt does not count."
        case .terminate: "Give a message up, which makes it a dead letter."
        case .getJob: "Return a job's status with its result. With a wait, wait for the job's end."
        case .cancelJob: "Cancel a job, so that it gets no further attempt."
        case .retryJob: "Make a job due now, or send a dead job back."
        case .getJobPayload: "Return the payload and the headers of a job that has not ended."
        case .rescheduleJob: "Give a job that is not running another due time."
        case .eraseJob: "Remove a job, and erase its payload and errors from the disks."
        case .cancelJobs: "Cancel the jobs that have a state, a key or both."
        case .retryJobs: "Make the jobs that have a state, a key or both due now."
        case .addJobs: "Add up to 1,000 jobs or 8 MiB, all or none."
        case .skipJob: "Let a workflow go on without a job that is not running."
        case .listWorkflows: "List a page of a queue's workflows, oldest first."
        case .getWorkflow: "Return a workflow's status. With a wait, wait while it is running."
        case .getWorkflowResults: "List a page of a workflow's finished jobs, with their results."
        case .retryWorkflow: "Send the dead jobs of a workflow back."
        case .skipWorkflow: "Let a workflow go on without its dead and missing jobs."
        case .cancelWorkflow: "Cancel the jobs of a workflow, apart from those that run always."
        case .pauseQueue: "Start no further jobs of a queue."
        case .resumeQueue: "End the pause of a queue."
        case .getQueueKeys: "Return the keys that have the most waiting jobs."
        case .events: "Follow a topic as Server-Sent Events."
        case .getKey: "Return the value of a key."
        case .putKey: "Set the value of a key."
        case .deleteKey: "Delete a key."
        case .describe: "Return this description."
        }
    }

    // MARK: Parameters

    private typealias Parameter = (name: String, place: String, meaning: String, schema: String)

    private static func parameters(of route: Route) -> [Parameter] {
        let name = #"{"type":"string","pattern":"^[A-Za-z0-9_-]+$","maxLength":255}"#
        let subject = #"{"type":"string","pattern":"^[A-Za-z0-9_-]+(\\.[A-Za-z0-9_-]+)*$"}"#
        var all: [Parameter] = [
            ("subject", "path", "A subject that a topic captures.", subject),
            ("topic", "path", "The topic's name.", name),
            ("consumer", "path", "The name of a pull consumer.", name),
            ("receipt", "path", "The receipt of a delivery.", text),
            ("queue", "path", "The queue's name.", name),
            ("id", "path", "The job's ID.", text),
            ("name", "path", "The workflow's name.", text),
            ("bucket", "path", "The bucket's name.", name),
            ("key", "path", "The key, which may also contain / and =.", subject),
        ].filter { route.path.contains("{\($0.0)}") }
        all += route.parameters.map { describe($0, of: route) }
        let options = MessageFields.options.filter {
            route == .publish || route == .putKey && $0.isForKeys
        }
        all += options.map { ("\($0.name)", "header", $0.meaning, text) }
        if route == .addJobs {
            let meaning: String = "The request's ID, from which the jobs without an ID get theirs."
            all.append(("Idempotency-Key", "header", meaning, text))
        }
        if route == .events {
            all.append(("Last-Event-ID", "header", "The ID after which to resume.", text))
        }
        guard route.path == Route.getKey.path else { return all }
        return all + [
            ("If-Match", "header", "The key's ETag, or * if the key must exist.", text),
            ("If-None-Match", "header", "An outdated ETag, or * if the key must be new.", text),
        ]
    }

    private static func describe(_ parameter: QueryParameter, of route: Route) -> Parameter {
        let (meaning, schema) =
            switch parameter {
            case .state where route == .listWorkflows:
                ("The state of the workflows. By default, all are listed.", workflowFilter)
            case .from where route != .events: ("The `next` of the previous page.", count)
            case .limit: ("The most entries of the page.", pageLimit)
            case .step: ("The only step to list.", step)
            case .wait:
                ("The longest wait, up to 2m. A pull's default is poll_wait, or 10s.", duration)
            case .max:
                (
                    "The most messages.",
                    #"{"type":"integer","minimum":1,"maximum":1000,"default":10}"#
                )
            case .lease:
                ("The time for which the worker may keep a job, up to 12h.", duration)
            case .id:
                (
                    "For five minutes, a pull with the same ID gets the same unanswered jobs.",
                    #"{"type":"string","minLength":1,"maxLength":128}"#
                )
            case .worker:
                (
                    "The name under which a queue lists this worker.",
                    #"{"type":"string","minLength":1,"maxLength":128}"#
                )
            case .group: ("The priority group, if the consumer has any.", text)
            case .pin: ("The value of \(Header.pin) in this client's earlier messages.", count)
            case .delay where route == .rescheduleJob:
                ("A duration from now such as 90s or 7d, or an RFC 3339 time.", text)
            case .delay where route == .retry:
                ("The time until the next delivery. By default, the policy decides.", duration)
            case .delay: ("The time until the next delivery.", duration)
            case .reason: ("The reason, which a job's status or a dead letter shows.", text)
            case .result:
                (
                    "Whether the body is a result of any bytes, or the result was too large to send.",
                    #"{"type":"string","enum":["bytes","dropped"]}"#
                )
            case .key: ("The job's key, if the queue has keys.", text)
            case .state:
                (
                    "The state of the jobs. A retry takes only delayed, retrying and dead.",
                    #"{"type":"string","enum":["blocked","delayed","waiting","running","retrying","dead"]}"#
                )
            case .duration: ("The length of the pause. By default, it has no end.", duration)
            case .subject:
                ("The subjects to follow, with wildcards.", #"{"type":"array","items":\#(text)}"#)
            case .from:
                (
                    "The start of a stream that does not resume: new, first or a sequence.",
                    #"{"type":"string","pattern":"^(new|first|[1-9][0-9]*)$","default":"new"}"#
                )
            case .lastEventID: ("The ID after which to resume, unless the header gives one.", text)
            case .accessToken: ("A bearer token, for clients that cannot set a header.", text)
            case .purge: ("Whether to delete the key's history too.", #"{"type":"boolean"}"#)
            }
        return (parameter.rawValue, "query", meaning, schema)
    }

    // MARK: Responses

    private static func json(_ schema: String) -> String {
        #""content":{"application/json":{"schema":\#(reference(to: schema))}}"#
    }

    static func reference(to schema: String) -> String {
        ##"{"$ref":"#/components/schemas/\##(schema)"}"##
    }

    private static func successes(of route: Route) -> [(Int, String)] {
        func headers(_ names: any UTF8Text...) -> String {
            let fields = names.map { #""\#($0.description)":{"required":true,"schema":\#(text)}"# }
            return #""headers":{\#(fields.joined(separator: ","))}"#
        }
        func response(_ meaning: String, _ parts: String...) -> String {
            "{" + ([#""description":"\#(meaning)""#] + parts).joined(separator: ",") + "}"
        }
        let content = #""content":{"*/*":\#(bytes)}"#
        switch route {
        case .publish: return [(200, response("The message is stored.", json("Stored")))]
        case .next:
            let names = headers(
                Header.httpReceipt,
                Header.httpSubject,
                Header.httpSequence,
                Header.httpDeliveries
            )
            return [
                (200, response("The message.", names, content)),
                (204, response("No message has arrived in time.")),
            ]
        case .pull: return [(200, response("The messages, which may be none.", json("Deliveries")))]
        case .ack, .extend, .retry, .release, .terminate, .deleteKey, .pauseQueue, .resumeQueue:
            return [(204, response("A majority has synced the change to disk."))]
        case .getJobPayload:
            return [(200, response("The payload.", headers(Header.httpSubject), content))]
        case .addJobs: return [(200, response("The queue has all jobs.", json("AddedJobs")))]
        case .listWorkflows: return [(200, response("A page of workflows.", json("Workflows")))]
        case .getWorkflow:
            return [(200, response("The workflow. Its state may be unknown.", json("Workflow")))]
        case .getWorkflowResults:
            return [(200, response("A page of finished jobs.", json("WorkflowResults")))]
        case .cancelJobs, .retryJobs, .retryWorkflow, .skipWorkflow, .cancelWorkflow:
            return [(200, response("The number of jobs that were changed.", json("JobChanges")))]
        case .getQueueKeys: return [(200, response("The largest backlogs.", json("QueueKeys")))]
        case .getJob, .cancelJob, .retryJob, .rescheduleJob, .eraseJob, .skipJob:
            return [(200, response("The job afterwards. Its state may be unknown.", json("Job")))]
        case .events:
            let events = #""content":{"text/event-stream":{}}"#
            return [
                (200, response("Messages, and the events position, gap, reset and end.", events))
            ]
        case .getKey:
            return [
                (200, response("The value.", headers("ETag"), content)),
                (304, response("The value has not changed.", headers("ETag"))),
            ]
        case .putKey:
            return [(200, response("The value is stored.", headers("ETag"), json("Revision")))]
        case .describe:
            return [(200, response("This document.", #""content":{"application/json":{}}"#))]
        }
    }

    static func object(
        _ required: KeyValuePairs<String, String>,
        _ optional: KeyValuePairs<String, String> = [:],
        isClosed: Bool = false
    ) -> String {
        let names = required.map { #""\#($0.key)""# }.joined(separator: ",")
        let fields = (Array(required) + optional).map { #""\#($0.key)":\#($0.value)"# }
        // OpenAPI 3.0 forbids an empty list of required fields.
        let rules: String =
            (required.isEmpty ? "" : #""required":[\#(names)],"#)
            + (isClosed ? #""additionalProperties":false,"# : "")
        return #"{"type":"object",\#(rules)"properties":{\#(fields.joined(separator: ","))}}"#
    }

    private static func writeComponents(into json: inout JSONWriter) {
        let lists = #"{"type":"object","additionalProperties":{"type":"array","items":\#(text)}}"#
        let delivery = object(
            [
                "receipt": text, "sequence": count, "time": text, "deliveries": count,
                "subject": text,
            ],
            [
                "job_id": text, "attempt": count, "headers": lists, "headers_base64": text,
                "data": text, "data_base64": text, "workflow": text, "step": count,
                "lower_steps": text, "subject_base64": text,
            ]
        )
        let job = object(
            ["id": text, "state": text],
            [
                "key": text, "subject": text, "attempts": count, "stored": text,
                "next": text,
                "last_error": text, "error_dropped": flag, "removed": flag, "warning": text,
                "releases": count, "created": text, "finished": text, "progress": "{}",
                "result": "{}", "result_base64": text, "result_dropped": flag,
                "queue_paused": flag, "workflow": text, "step": count, "always": flag,
                "skipped": flag, "blocked_by": text, "run_time": count,
            ]
        )
        let problem = object(["title": text, "status": count, "code": text, "detail": text])
        json.object("schemas") { json in
            let stored = object(
                ["topic": text, "sequence": count, "duplicate": flag],
                [
                    "job_id": text, "delayed": flag, "replaced": flag, "value": text, "hlc": text,
                    "lamport": text,
                ]
            )
            json.raw("Stored", stored)
            json.raw("Delivery", delivery)
            let list = ##"{"type":"array","items":{"$ref":"#/components/schemas/Delivery"}}"##
            json.raw("Deliveries", object(["messages": list]))
            json.raw("Job", job)
            json.raw(
                "JobChanges",
                object(["changed": count, "canceling": count], ["skipped": count])
            )
            let key = object(["key": text, "waiting": count, "in_flight": count, "limit": text])
            let keys = #"{"type":"array","items":\#(key)}"#
            json.raw("QueueKeys", object(["keys": count, "largest": keys], ["overrides": keys]))
            for (name, schema) in newJobSchemas + workflowSchemas { json.raw(name, schema) }
            json.raw("Revision", object(["revision": count]))
            json.raw("Problem", problem)
        }
        writeResponsesAndSchemes(into: &json)
    }

    private static func writeResponsesAndSchemes(into json: inout JSONWriter) {
        json.object("responses") { json in
            json.object("Problem") { json in
                json.field(
                    "description",
                    "The request has failed. After 504, it may have had an effect."
                )
                json.raw("headers", #"{"Retry-After":{"schema":\#(count)}}"#)
                let schema = ##"{"schema":{"$ref":"#/components/schemas/Problem"}}"##
                json.raw("content", #"{"application/problem+json":\#(schema)}"#)
            }
        }
        json.object("securitySchemes") { json in
            for scheme in ["bearer", "basic"] {
                json.raw(scheme, #"{"type":"http","scheme":"\#(scheme)"}"#)
            }
        }
    }
}

extension JSONWriter {
    /// Writes a field whose value is JSON already.
    fileprivate mutating func raw(_ name: String, _ json: String) {
        key(name)
        rawValue(json.utf8)
    }
}
