public import WiberAppProtocol

extension RequestHead {
    /// Whether the request is meant for Amazon SQS, although Wiber may have to refuse its form.
    public var isSQS: Bool {
        guard !path.starts(withText: "/v1/") else { return false }
        if verb == .post { return true }
        return verb == .get
            && query.split(separator: UInt8(ascii: "&")).contains {
                $0.starts(with: "Action=".utf8)
            }
    }
}
