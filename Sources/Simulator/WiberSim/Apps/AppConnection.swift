import WiberBase
import WiberJSON

/// The connection of an HTTP client, which has one request at a time.
final class AppConnection {
    /// The head and the body of a response.
    struct Response {
        let head: [ArraySlice<UInt8>]
        var body: [UInt8] = []

        var status: Int {
            Int(String(decoding: head[0].dropFirst(9).prefix(3), as: UTF8.self)) ?? 0
        }

        subscript(name: String) -> String? {
            let start = Array("\(name): ".utf8)
            return head.first { $0.starts(with: start) }
                .map { String(decoding: $0.dropFirst(start.count), as: UTF8.self) }
        }
    }

    typealias Handler = (Response, World) -> Void

    let client: SimClient
    /// The true time at which the last request was sent, or the last bytes arrived.
    private(set) var lastActive: UInt64 = 0
    private var input: [UInt8] = []
    private var response: Response?
    private var handler: Handler?

    init(name: String, seed: UInt64) {
        client = SimClient(name: name, seed: seed)
        client.app = self
    }

    /// Whether a request is waiting for more of its response.
    var isBusy: Bool { client.link != nil && handler != nil }

    /// Sends a request, and calls `handler` with its response, or with each chunk of that.
    ///
    /// Without a `team`, the request has no credentials, and acts in the global account.
    func send(
        _ line: String,
        as team: Team?,
        fields: [String] = [],
        body: String = "",
        _ world: World,
        then handler: @escaping Handler
    ) {
        if client.link == nil { client.reconnect(world) }
        (client.team, client.unscanned) = (team, [])
        let login = team.map { [Self.authorization(of: $0)] } ?? []
        let all = fields + ["Host: sim"] + login + ["Content-Length: \(body.utf8.count)"]
        let head = "\(line) HTTP/1.1\r\n\(all.joined(separator: "\r\n"))\r\n\r\n"
        send(head + body, world, then: handler)
    }

    /// Sends a whole request on the current connection, if there is one.
    func send(_ request: String, _ world: World, then handler: @escaping Handler) {
        input = []
        response = nil
        self.handler = handler
        lastActive = world.now
        client.send(request, world)
    }

    private static func authorization(of team: Team) -> String {
        var json = JSONWriter()
        Array("\(team.user):\(Team.password)".utf8).withUnsafeBytes { json.field("", base64: $0) }
        return "Authorization: Basic "
            + String(decoding: json.bytes.dropFirst(4).dropLast(), as: UTF8.self)
    }

    func receive(_ bytes: [UInt8], _ world: World) {
        world.checker.require(
            handler != nil,
            "reply",
            "\(client.name) got a response without a request"
        )
        input += bytes
        lastActive = world.now
        if response == nil,
            let end = input.indices.first(where: { input[$0...].starts(with: [13, 10, 13, 10]) })
        {
            response = Response(head: input[..<end].split { $0 == 13 || $0 == 10 })
            input.removeFirst(end + 4)
        }
        guard var response, let handler else { return }
        guard response["Transfer-Encoding"] == nil else {
            while let chunk = takeChunk() {
                guard !chunk.isEmpty else { return client.disconnect(world) }
                response.body = chunk
                handler(response, world)
            }
            return
        }
        guard input.count >= response["Content-Length"].flatMap({ Int($0) }) ?? 0 else { return }
        (response.body, self.handler) = (input, nil)
        if response["Connection"] == "close" { client.disconnect(world) }
        handler(response, world)
    }

    private func takeChunk() -> [UInt8]? {
        guard let end = input.firstIndex(of: 13),
            let size = Int(String(decoding: input[..<end], as: UTF8.self), radix: 16),
            input.count >= end + size + 4
        else { return nil }
        defer { input.removeFirst(end + size + 4) }
        return Array(input[(end + 2)...].prefix(size))
    }
}
