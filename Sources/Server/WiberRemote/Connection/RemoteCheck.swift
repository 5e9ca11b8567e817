import WiberBase
import WiberClient
package import WiberConfig
package import WiberJetStream
import WiberPeerProtocol

/// The result of asking one server of a remote what a standby may do there.
package struct RemoteCheck: Sendable {
    private static let timeout = Duration.seconds(5)
    /// The topic of an export that asks for nothing, and is only meant to be permitted or not.
    private static let probedTopic = "wiber-standby-check"

    /// The remote's settings, which include its secrets.
    package let settings: RemoteSettings
    /// The server's address.
    package let url: String
    /// Whether the server has accepted this node.
    package var state = RemoteStatus.State.unreachable
    /// The cause of a failure, which can name files of this node.
    package var reason: String?
    /// The account's role and the powers of the remote's user; `nil` unless the server is reachable.
    package var answer: StreamNames?
    /// Whether the remote's user may read topics as a standby does.
    package var mayExport = false

    /// Tries all servers at once, and returns the results in the order of their URLs.
    static func all(of settings: RemoteSettings, as name: String) async -> [Self] {
        let tasks = settings.urls.map { url in
            Task { await Self(settings: settings, url: url).performed(as: name) }
        }
        var all: [Self] = []
        for task in tasks { all.append(await task.value) }
        return all
    }

    private func performed(as name: String) async -> Self {
        var late = self
        late.reason = "The server did not answer within \(Self.timeout.components.seconds) seconds."
        return await withTaskGroup(of: Self.self) { [late] group in
            group.addTask { await connected(as: name) }
            group.addTask {
                try? await Task.sleep(for: Self.timeout)
                return late
            }
            defer { group.cancelAll() }
            return await group.next() ?? late
        }
    }

    private func connected(as name: String) async -> Self {
        var result = self
        var single = settings
        single.urls = [url]
        var remote: JetStream?
        do {
            remote = try await single.connect(as: name, reconnectTimeout: .zero)
            if let remote {
                result.answer = try await Self.role(on: remote)
                result.mayExport = try await Self.mayExport(from: remote)
            }
            result.state = .reachable
        } catch {
            result.state = FailureLog.problem(for: error) == .denied ? .denied : .unreachable
            result.reason = RemoteSettings.reason(for: error)
            result.answer = nil
        }
        try? await remote?.client.close()
        return result
    }

    private static func role(on remote: JetStream) async throws -> StreamNames {
        var query = StreamListRequest()
        query.listsHidden = true
        query.offset = Int64(Int32.max)
        let payload = Payload(StreamListRequest.table.encode(query))
        let subject = try remote.subject(for: Endpoint.streamNames.path())
        let response = try await remote.client.request(subject, payload).payload.bytes
        if let error = APIError(response: response) { throw WiberError(.refused, error.text) }
        return try StreamNames.table.decode(response)
    }

    private static func mayExport(from remote: JetStream) async throws -> Bool {
        let subject = try remote.subject(for: Endpoint.streamExport.path(probedTopic))
        do {
            let response = try await remote.client.request(subject, "{}").payload.bytes
            return APIError(response: response)?.status != 403
        } catch let error as WiberError where error.code == .permissionDenied {
            return false
        }
    }
}
