import WiberBase
package import WiberClient
import WiberConfig
import WiberJSON

extension Connection {
    /// Reads the JSON of the server's INFO, which may need a TLS handshake first.
    package func readInfo(tls: TLSOptions?) throws -> String {
        if let tls, tls.handshakeFirst { try startTLS(tls) }
        let text: String
        do {
            text = try line()
        } catch ClientError.timeout where !isEncrypted, ClientError.closed where !isEncrypted {
            throw ClientError(.silentServer, at: "\(address)")
        }
        guard text.hasPrefix("INFO ") else { throw ClientError.unexpected(text) }
        // A server at its limit sends a refusal after INFO. A later read reports any other end.
        _ = try? receive(within: 0)
        guard unreadText.firstRange(of: "-ERR 'maximum connections exceeded'") == nil else {
            throw ClientError.failed(
                .limit,
                "The server at \(address) has reached its connection limit. Close other"
                    + " connections, raise max_connections, or choose another server with --server."
            )
        }
        return String(text.dropFirst(5))
    }

    /// Returns the server's INFO, once the connection is encrypted if either side asks for that.
    package func negotiate(with servers: Servers) throws -> NodeInfo {
        let info = try readInfo(tls: servers.tls)
        if !isEncrypted, try ServerDemands(info: info).needsUpgrade(for: servers.tls) {
            try startTLS(servers.tls ?? TLSOptions())
        }
        return try NodeInfo(json: info)
    }

    /// Sends the NATS protocol's `CONNECT`, and waits until the server has accepted it.
    package func logInOverNATS(to servers: Servers, info: NodeInfo, name: String) throws {
        var fields = JSONObject()
        for flag in ["verbose", "pedantic"] { fields.set(flag, false) }
        for flag in ["headers", "no_responders"] { fields.set(flag, true) }
        fields.set("protocol", 1)
        fields.set("lang", "wiber")
        fields.set("version", Version.current)
        fields.set("name", name)
        let proof = try servers.credentials?.reloaded().connectFields(nonce: info.nonce)
        for (key, value) in proof ?? [:] { fields.set(key, value) }
        try send(Array("CONNECT ".utf8) + fields.bytes + Array("\r\nPING\r\n".utf8))
        while true {
            switch try line() {
            case "PONG": return
            case "PING": try send(Array("PONG\r\n".utf8))
            case "-ERR 'Authorization Violation'": throw servers.rejection.error
            case let text:
                if text.hasPrefix("-ERR") { throw ClientError.failed(.badArguments, text) }
            }
        }
    }
}

extension LineClient {
    /// Authenticates, if the server has users.
    func logIn() throws {
        guard info.authRequired == true else { return }
        guard isWiber else {
            return try connection.logInOverNATS(to: servers, info: info, name: "wiber")
        }
        do {
            _ = try request(try loginRequest())
        } catch ClientError.failed(.unauthorized, let text) {
            // A login that arrived too late may succeed on the next attempt.
            if text.hasPrefix("Authentication Timeout") { throw ClientError.unavailable(text) }
            throw servers.rejection.error
        }
    }

    private func loginRequest() throws -> String {
        func line(_ word: String, _ rest: String...) throws -> String {
            let line = (["AUTH", word] + rest).joined(separator: " ")
            guard !word.contains(where: \.isWhitespace), !line.contains(where: \.isNewline) else {
                throw ClientError.failed(
                    .badArguments,
                    "Invalid credentials: a user name or token cannot contain spaces, and a password"
                        + " cannot contain line breaks."
                )
            }
            return line
        }
        switch try servers.credentials?.reloaded().kind {
        case nil: return "AUTH"
        case .password(let user, let password): return try line(user, password)
        case .token(let token): return try line(token)
        case .nkey(let seed):
            guard let nonce = info.nonce else { throw servers.rejection.error }
            let proof = try seed.sign(nonce: nonce)
            return "AUTHKEY \(seed.jwt ?? proof.key)  \(proof.signature)"
        }
    }
}
