import WiberBase
import WiberJSON
import WiberJetStream
import WiberManagementAPI
import WiberOperations

/// The request to the JetStream API for a row with an endpoint
/// (docs/design/monitoring.md#the-route-table).
///
/// The path's `name` and `schedule` go into the subject. The payload has the path's other
/// arguments, the row's query parameters and the fields of the body, each under its own name.
struct EndpointRequest {
    /// The tokens after `$JS.API.`.
    let subject: String
    let payload: [UInt8]
    /// Describes a refusal of the request.
    let failure: (APIError) -> APIFailure

    /// Creates the request from a checked body, and from the values in the path and the query.
    init(
        to endpoint: Endpoint,
        _ row: RouteRow,
        body: JSONObject,
        argument: (String) -> String,
        query: (String) -> String?
    ) throws {
        var fields = body
        for name in row.arguments where name != "name" && name != "schedule" {
            fields.set(name, argument(name))
        }
        for parameter in row.query {
            guard let text = query(parameter.name) else { continue }
            if parameter.schema != .unsigned {
                fields.set(parameter.name, text)
            } else if let number = UInt64(text) {
                fields.set(parameter.name, number)
            } else {
                let text = "Invalid `\(parameter.name)`: expected a whole number."
                throw APIFailure(.badNumber, text)
            }
        }
        payload = fields.fields.isEmpty ? [] : fields.bytes

        // A `QueueCall` checks the names, so that the subject cannot address anything else.
        let queue = argument("name")
        if row.arguments.contains("schedule") {
            let call = try QueueCall.schedule(endpoint, argument("schedule"), in: queue)
            (subject, failure) = (call.subject, call.failure)
        } else if row.arguments.contains("key") {
            let call = try QueueCall.key(endpoint, argument("key"), in: queue)
            (subject, failure) = (call.subject, call.failure)
        } else {
            let consumer = endpoint.row.arguments == .consumer ? JobQueue.consumerName.text : nil
            let call = try QueueCall.job(endpoint, "", key: consumer, in: queue)
            (subject, failure) = (call.subject, call.failure)
        }
    }
}
