import WiberJSON

/// The part of a monitoring page that `public_monitoring` serves without a login.
///
/// SECURITY.md says what these pages reveal. Keep it in step with the lists.
struct PublicPage: Sendable {
    /// The decoded parameters of a query.
    typealias Parameters = [(name: String, value: String)]

    /// The filters on private values, which need a login.
    ///
    /// To apply one would confirm a guess, and to ignore it would give a wrong answer.
    private static let privateFilters: Set<String> = [
        "user", "mqtt_client", "filter_subject", "test",
    ]

    /// The parameters that reach the page, which must select and sort only by public values.
    let parameters: Set<String>
    let fields: PublicFields
    /// Whether the page may wait for other nodes.
    var asksOtherNodes = false

    /// Returns the page for a route such as `GET /varz`, or `nil` if the request needs a login.
    static func serving(_ route: String, _ parameters: Parameters) -> PublicPage? {
        let isProbing = parameters.contains {
            privateFilters.contains($0.name) && !$0.value.isEmpty
        }
        return isProbing ? nil : all[route]
    }

    /// Returns the public part of the full page, or `nil` if that is not a JSON object.
    func reduce(_ page: [UInt8]) -> [UInt8]? {
        guard let object = JSONObject(page) else { return nil }
        var json = JSONWriter()
        json.object { json in
            fields.copy(object, into: &json)
            json.field("wiber_public_view", true)
        }
        return json.bytes
    }
}
