import WiberConfig

/// A blocking client of a node's HTTP API, with one connection per request.
package enum HTTPClient {
    /// The header with which the `wiber` command identifies itself.
    ///
    /// A web page cannot set a header that starts with `Sec-` (Fetch standard, "forbidden
    /// request-header"), so such a request is not the result of DNS rebinding.
    package static let commandHeader = "Sec-Wiber-Client"

    /// Sends a request with a JSON body, and returns the status and the response body.
    package static func send(
        _ method: String,
        _ path: String,
        json: String,
        host: String,
        port: Int,
        timeout: Int = Connection.replyWait
    ) throws -> (status: Int, body: [UInt8]) {
        let body = Array(json.utf8)
        let head = head(method, path, host, body, type: "application/json")
        return try ask(head + body, host: host, port: port, timeout: timeout)
    }

    /// Posts binary data, and returns the status and the response body.
    static func post(
        _ path: String,
        bytes: [UInt8],
        host: String,
        port: Int,
        timeout: Int = Connection.replyWait
    ) throws -> (status: Int, body: [UInt8]) {
        let head = head("POST", path, host, bytes, type: "application/octet-stream")
        return try ask(head + bytes, host: host, port: port, timeout: timeout)
    }

    /// The request line, and the headers of every request.
    static func start(_ method: String, _ path: String, _ host: String) -> String {
        "\(method) \(path) HTTP/1.1\r\nHost: \(host)\r\nConnection: close\r\n"
            + "\(commandHeader): \(Version.current)\r\n"
    }

    package static func head(
        _ method: String,
        _ path: String,
        _ host: String,
        _ body: [UInt8],
        type: String
    ) -> [UInt8] {
        Array(
            (start(method, path, host)
                + "Content-Type: \(type)\r\nContent-Length: \(body.count)\r\n\r\n").utf8
        )
    }

    /// Sends a GET request, and returns the status and the response body.
    ///
    /// - Throws: ``ClientError``
    package static func get(
        _ path: String,
        host: String,
        port: Int,
        timeout: Int = 2
    ) throws -> (status: Int, body: [UInt8]) {
        let request = start("GET", path, host) + "\r\n"
        return try ask(Array(request.utf8), host: host, port: port, timeout: timeout)
    }

    private static func ask(
        _ request: [UInt8],
        host: String,
        port: Int,
        timeout: Int
    ) throws -> (status: Int, body: [UInt8]) {
        let answer = try exchange(request, host: host, port: port, timeout: timeout)
        return (answer.status, answer.body)
    }

    /// Sends an encoded request, and returns the response with its status line and headers.
    package static func exchange(
        _ request: [UInt8],
        host: String,
        port: Int,
        timeout: Int
    ) throws -> (status: Int, head: String, body: [UInt8]) {
        let connection = try Connection(
            ServerAddress(host: host, port: port),
            timeout: min(5, timeout)
        )
        connection.timeout = timeout
        try connection.send(request)
        let all = try connection.rest()
        guard let end = headerEnd(all) else { throw ClientError.unexpected("not an HTTP response") }
        let head = String(decoding: all[..<end], as: UTF8.self)
        let status = head.split(separator: " ").dropFirst().first.flatMap { Int($0) } ?? 0
        let body = Array(all[(end + 4)...])
        let isChunked = head.lowercased().contains("transfer-encoding: chunked")
        return (status, head, isChunked ? unchunked(body) : body)
    }

    private static func headerEnd(_ bytes: [UInt8]) -> Int? {
        guard bytes.count >= 4 else { return nil }
        return (0...bytes.count - 4).first { bytes[$0..<$0 + 4].elementsEqual([13, 10, 13, 10]) }
    }

    private static func unchunked(_ bytes: [UInt8]) -> [UInt8] {
        var body: [UInt8] = []
        var rest = bytes[...]
        while let end = rest.firstIndex(of: 10) {
            let digits = rest[..<end].prefix { $0 != 13 && $0 != 59 }
            guard let count = Int(String(decoding: digits, as: UTF8.self), radix: 16), count > 0,
                rest.endIndex - (end + 1) >= count
            else { break }
            body += rest[(end + 1)..<(end + 1 + count)]
            rest = rest[min(rest.endIndex, end + 1 + count + 2)...]
        }
        return body
    }
}
