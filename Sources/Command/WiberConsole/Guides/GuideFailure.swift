import HTTPTypes
import WiberJSON

/// Why a request for a guide failed.
struct GuideFailure: Error {
    let status: HTTPResponse.Status
    private let text: String

    init(_ status: HTTPResponse.Status, _ text: String) {
        self.status = status
        self.text = text
    }

    static let noSimulator = GuideFailure(
        .serviceUnavailable,
        "The simulator did not start or did not answer. The machine may be overloaded. Try again."
    )

    /// Whether a worker's reply reports an error.
    static func isReported(in reply: [UInt8]) -> Bool { reply.starts(with: #"{"error":"#.utf8) }

    var json: [UInt8] {
        var json = JSONWriter()
        json.object { $0.field("error", text) }
        return json.bytes
    }
}
