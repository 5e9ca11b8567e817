import Foundation
import Synchronization
import WiberBase
import WiberClient
import WiberJSON
import WiberManagementAPI

/// Adds a command's credentials to its HTTP requests, and explains a refusal.
package struct HTTPLogin: Sendable {
    /// The sessions that an NKey has opened, by the address of their node.
    final class Sessions: Sendable {
        fileprivate let tokens = Mutex<[String: String]>([:])
    }

    let servers: Servers

    package init(servers: Servers) { self.servers = servers }

    /// Runs `request` with a copy of `client` that has the credentials in its headers.
    func send(
        with client: NodeHTTPClient,
        _ request: (NodeHTTPClient) async throws -> NodeResponse
    ) async throws -> NodeResponse {
        let address = "\(client.address)"
        // INFO may have arrived in plain text, so an attacker could have removed `https`.
        guard servers.tls == nil || client.tls != nil || client.address.isLoopback else {
            throw ClientError.failed(
                .tls,
                "The HTTP port \(address) does not use TLS, so the request was not"
                    + " sent. Configure `tls.http`, or run the command on the node against 127.0.0.1."
            )
        }
        let hadSession = servers.sessions.tokens.withLock { $0[address] != nil }
        var authorized = client
        authorized.headers["Authorization"] = try await authorization(for: client)
        let response = try await request(authorized)
        switch response.status {
        case 401 where hadSession:
            // The session has expired, or the node has restarted.
            servers.sessions.tokens.withLock { $0[address] = nil }
            return try await send(with: client, request)
        case 401, 403: throw try await refusal(response, at: address)
        case _: return response
        }
    }

    private func refusal(_ response: NodeResponse, at address: String) async throws -> ClientError {
        if response.status == 401 { return ClientError(servers.rejection, at: address) }
        let text =
            APIFailure(status: response.status, body: try await response.bytes())?.error
            ?? "The server at \(address) answered with HTTP status \(response.status)."
        return response.status == 403 ? .failed(.forbidden, text) : .unavailable(text)
    }

    private func authorization(for client: NodeHTTPClient) async throws -> String? {
        switch try servers.credentials?.reloaded().kind {
        case nil: nil
        case .password(let user, let password):
            "Basic " + Data("\(user):\(password)".utf8).base64EncodedString()
        case .token(let token): "Bearer \(token)"
        case .nkey(let seed): "Bearer \(try await session(of: seed, at: client))"
        }
    }

    private func session(of seed: NKeySeed, at client: NodeHTTPClient) async throws -> String {
        let address = "\(client.address)"
        if let token = servers.sessions.tokens.withLock({ $0[address] }) { return token }
        func field(_ name: String, of row: RouteRow, body: [UInt8] = []) async throws -> String {
            let response = try await client.send(row.method.rawValue, row.path, body: body)
            guard response.status == 200 else { throw try await refusal(response, at: address) }
            guard let text = JSONObject(try await response.bytes(limit: 64 << 10))?.text(name)
            else {
                throw ClientError.unexpected("a login without `\(name)`")
            }
            return text
        }
        let nonce = try await field("nonce", of: API.access.status.row)
        let proof = try seed.sign(httpNonce: nonce)
        let request = seed.fields(of: proof).merging(["nonce": nonce]) { $1 }
        let token = try await field("session", of: API.access.login.row, body: request.encodedJSON)
        servers.sessions.tokens.withLock { $0[address] = token }
        return token
    }
}
