/// The schemas for adding jobs, and for workflows.
extension OpenAPI {
    static let step: String = #"{"type":"integer","minimum":1,"maximum":1000000000}"#
    static let pageLimit: String = #"{"type":"integer","minimum":1,"maximum":256,"default":100}"#
    static let workflowFilter: String = choice("all", "running", "stuck", "done", "canceled")

    static var newJobSchemas: [(name: String, schema: String)] {
        let job: String = object(
            [:],
            [
                "subject": text, "key": text, "kind": text, "id": text, "unique_id": text,
                "replace_id": text, "payload": "{}", "text": text,
                "payload_base64": #"{"type":"string","format":"byte"}"#,
                "headers": #"{"type":"object","additionalProperties":\#(text)}"#,
                "workflow": text, "step": step, "always": flag, "delay": text, "expires": text,
                "priority": choice("high", "normal", "low"),
                "max_attempts": #"{"type":"integer","minimum":1}"#,
            ],
            isClosed: true
        )
        let jobs: String =
            #"{"type":"array","minItems":1,"maxItems":1000,"items":\#(reference(to: "NewJob"))}"#
        let ids: String = #"{"type":"array","items":{"type":"string","nullable":true}}"#
        return [
            ("NewJob", job),
            ("NewJobs", object(["jobs": jobs], ["key": text, "workflow": text], isClosed: true)),
            (
                "AddedJobs",
                object(["added": count, "duplicates": count, "replaced": count, "ids": ids])
            ),
        ]
    }

    static var workflowSchemas: [(name: String, schema: String)] {
        let counts: String = object([
            "blocked": count, "delayed": count, "waiting": count, "running": count,
            "retrying": count, "dead": count, "done": count, "skipped": count, "canceled": count,
        ])
        let jobs: String = reference(to: "WorkflowCounts")
        let workflow: String = object(
            [
                "name": text, "state": choice("running", "stuck", "done", "canceled", "unknown"),
                "jobs": jobs,
            ],
            [
                "key": text, "created": text, "finished": text, "step": count, "missing": count,
                "failed": list(of: "Job"), "steps": list(of: "WorkflowStep"), "next": count,
            ]
        )
        return [
            ("WorkflowCounts", counts),
            (
                "WorkflowStep",
                object(["step": count, "jobs": jobs], ["subject": text, "always": flag])
            ),
            ("Workflow", workflow),
            ("Workflows", object(["workflows": list(of: "Workflow")], ["next": count])),
            (
                "WorkflowResults",
                object(["jobs": list(of: "Job")], ["next": count, "missing": count])
            ),
        ]
    }

    private static func list(of schema: String) -> String {
        #"{"type":"array","items":\#(reference(to: schema))}"#
    }

    private static func choice(_ words: String...) -> String {
        #"{"type":"string","enum":["\#(words.joined(separator: #"",""#))"]}"#
    }
}
