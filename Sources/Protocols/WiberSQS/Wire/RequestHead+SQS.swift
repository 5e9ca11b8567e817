public import WiberAppProtocol

extension RequestHead {
    /// Whether the request is meant for Amazon SQS, although Wiber may have to refuse its form.
    public var isSQS: Bool {
        guard !path.starts(with: "/v1/".utf8) else { return false }
        if method.elementsEqual("POST".utf8) { return true }
        return method.elementsEqual("GET".utf8)
            && query.split(separator: UInt8(ascii: "&")).contains {
                $0.starts(with: "Action=".utf8)
            }
    }
}
