import WiberBase
package import WiberClient
package import WiberManagementAPI

extension StoredMessage {
    /// Describes a message that a consumer has delivered.
    package init(_ message: TopicMessage) {
        self.init()
        sequence = message.sequence
        time = message.time.description
        subject = message.subject
        headers = message.headers.grouped
        late = headers?[Header.late.description].map { $0 == ["true"] }
        id = headers?[Header.id.description]?.first
        (data, dataBase64) = message.payload.bytes.textOrBase64
    }
}

extension Headers {
    /// The values of each name; `nil` if there are no headers.
    package var grouped: [String: [String]]? {
        isEmpty ? nil : Dictionary(grouping: self, by: \.name).mapValues { $0.map(\.value) }
    }
}
