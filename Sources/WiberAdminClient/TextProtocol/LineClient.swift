import Foundation

/// A blocking client of the text protocol.
package final class LineClient {
    /// The connection, whose INFO line has been read.
    package let connection: Connection
    /// The JSON of the server's INFO line.
    package let info: String

    /// Connects to the first server that answers.
    ///
    /// - Throws: the last server's ``ClientError`` if none answers.
    package init(servers: String) throws {
        var failure: any Error = ClientError.badAddress(servers)
        let addresses = try ServerAddress.list(servers)
        for address in addresses {
            do {
                let connection = try Connection(address)
                let line = try connection.line()
                guard line.hasPrefix("INFO ") else { throw ClientError.unexpected(line) }
                try connection.checkAccepted()
                info = String(line.dropFirst(5))
                connection.timeout = Connection.replyWait
                self.connection = connection
                return
            } catch {
                failure = error
            }
        }
        guard case ClientError.unreachable(_, let reason) = failure else { throw failure }
        let all = addresses.map { "\($0)" }.joined(separator: ", ")
        throw ClientError.unreachable(address: all, reason: reason)
    }

    /// Sends a request line, and adds the line ending.
    package func send(_ line: String) throws { try connection.send(Array((line + "\r\n").utf8)) }

    /// Reads the next reply, and returns the text after `OK `.
    ///
    /// - Throws: ``ClientError/refused(_:)`` for `ERR`.
    package func reply() throws -> String {
        while true {
            let line = try connection.line()
            // Skip the lines of subscriptions. An INFO line announces the end of one.
            if line.hasPrefix("MSG ") || line.hasPrefix("INFO ") { continue }
            if line.hasPrefix("ERR ") { throw ClientError.refused(line) }
            if line.hasPrefix("-ERR"), !isWiber {
                throw ClientError.notWiber(address: "\(connection.address)")
            }
            if line == "OK" { return "" }
            if line.hasPrefix("OK ") { return String(line.dropFirst(3)) }
            if line == "PONG" { return line }
            throw ClientError.unexpected(line)
        }
    }

    /// Reads the reply to a publish without allocating a string.
    ///
    /// - Returns: the sequence.
    /// - Throws: ``ClientError/refused(_:)`` for `ERR`.
    func sequence() throws -> UInt64 {
        while true {
            let sequence: UInt64? = try connection.withLine { line in
                if line.starts(with: Self.good) { return Self.number(line.dropFirst(3)) }
                if line.starts(with: Self.message) { return nil }
                let text = String(decoding: line, as: UTF8.self)
                if text.hasPrefix("ERR ") { throw ClientError.refused(text) }
                throw ClientError.unexpected(text)
            }
            if let sequence { return sequence }
        }
    }

    private static let good = Array("OK ".utf8)
    private static let message = Array("MSG ".utf8)

    private static func number(_ digits: ArraySlice<UInt8>) -> UInt64 {
        var number: UInt64 = 0
        for digit in digits.prefix(20) {
            guard (UInt8(ascii: "0")...UInt8(ascii: "9")).contains(digit) else { break }
            number = number &* 10 &+ UInt64(digit - UInt8(ascii: "0"))
        }
        return number
    }

    /// Sends a request and returns its ``reply()``.
    package func request(_ line: String) throws -> String {
        try send(line)
        return try reply()
    }

    /// The JSON fields of INFO.
    package var infoFields: [String: String] {
        let object = try? JSONSerialization.jsonObject(with: Data(info.utf8)) as? [String: Any]
        return (object ?? [:]).mapValues { "\($0)" }
    }

    /// Whether the server is a Wiber node, and not another NATS server.
    package var isWiber: Bool { infoFields["wiber_version"] != nil }

    /// The server's HTTP address from INFO, which defaults to the client port + 4000.
    ///
    /// The advertised address applies unless this client has bypassed the advertised client address
    /// and connected to the node's own port, as it does on the node's machine.
    package var httpAddress: ServerAddress {
        let fields = infoFields
        let isDirect =
            fields["listen_port"] == "\(connection.address.port)"
            && fields["host"]?.lowercased() != connection.address.host.lowercased()
        if !isDirect, let text = fields["http_advertise"],
            let advertised = try? ServerAddress.list(text).first
        {
            return advertised
        }
        let port = fields["http_port"].flatMap { Int($0) } ?? connection.address.port + 4_000
        return ServerAddress(host: connection.address.host, port: port)
    }

    /// Sends a JSON request to the server's HTTP port, and returns the response body.
    ///
    /// - Throws: ``ClientError``. A refusal is ``ClientError/refused(_:)`` with the server's
    ///   message.
    @discardableResult
    package func post(
        _ path: String,
        json: String,
        method: String = "POST"
    ) throws -> String {
        let answer = try overHTTP { address in
            try HTTPClient.send(method, path, json: json, host: address.host, port: address.port)
        }
        let body = String(decoding: answer.body, as: UTF8.self)
        guard answer.status != 200 else { return body }
        let object = try? JSONSerialization.jsonObject(with: Data(answer.body)) as? [String: Any]
        if let text = object?["error"] as? String { throw ClientError.refused(text) }
        throw ClientError.unexpected("HTTP \(answer.status)")
    }

    /// Sends `GET path`, follows redirects, and returns the response body.
    ///
    /// - Throws: ``ClientError``. A refusal is ``ClientError/refused(_:)`` with the server's
    ///   message.
    package func read(_ path: String) throws -> String {
        let stream = try overHTTP { try HTTPStream.get(path, $0) }
        let body = try stream.text(most: Self.bodyMax)
        guard stream.status != 200 else { return body }
        let object = try? JSONSerialization.jsonObject(with: Data(body.utf8)) as? [String: Any]
        if let text = object?["error"] as? String { throw ClientError.refused(text) }
        throw ClientError.unexpected("HTTP \(stream.status)")
    }

    /// Like ``read(_:)``, but waits until the node has confirmed that its metadata is current.
    ///
    /// - Throws: ``ClientError``, also if the node cannot confirm that within 10 seconds.
    package func readAll(_ path: String) throws -> String {
        let start = ContinuousClock.now
        while true {
            do {
                return try read(path + "?all=true")
            } catch let error as ClientError {
                guard case .refused = error, ContinuousClock.now - start < .seconds(10) else {
                    throw error
                }
                Thread.sleep(forTimeInterval: 0.3)
            }
        }
    }

    /// The largest response body.
    ///
    /// It fits an 8 MiB message in which JSON escapes every byte.
    private static let bodyMax = 64 << 20

    /// Sends `GET path`, and returns the response body regardless of the status.
    package func get(_ path: String) throws -> String {
        let answer = try overHTTP {
            try HTTPClient.get(path, host: $0.host, port: $0.port, timeout: Connection.replyWait)
        }
        return String(decoding: answer.body, as: UTF8.self)
    }

    /// Runs an HTTP request.
    ///
    /// The client port has just answered, so a failure to connect is reported as a problem of the
    /// HTTP port.
    private func overHTTP<Answer>(_ ask: (ServerAddress) throws -> Answer) throws -> Answer {
        guard isWiber else { throw ClientError.notWiber(address: "\(connection.address)") }
        guard httpAddress.port != 0 else {
            throw ClientError.refused(
                "The server at \(connection.address) has no HTTP port, which this command needs."
                    + " Start nats-server with -m PORT."
            )
        }
        do {
            return try ask(httpAddress)
        } catch ClientError.unreachable(let address, let reason) {
            let server = "\(connection.address)"
            throw ClientError.withoutHTTP(server: server, address: address, reason: reason)
        }
    }
}
