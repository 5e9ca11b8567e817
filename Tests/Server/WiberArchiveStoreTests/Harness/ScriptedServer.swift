import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization
import WiberArchiveStore
import WiberBackup
import WiberConfig

/// An HTTP server that gives prepared replies in order, and then repeats the last one.
final class ScriptedServer: Sendable {
    enum Reply {
        case status(Int, String = "", headers: [String: String] = [:])
        case disconnect
        case silence

        static func error(_ status: Int, _ code: String, _ more: String = "") -> Reply {
            .status(status, "<Error><Code>\(code)</Code>\(more)</Error>")
        }
    }

    private final class Script: Sendable {
        let replies: [Reply]
        let requests = Mutex<[HTTPRequestHead]>([])
        let connections = Atomic(0)

        init(_ replies: [Reply]) { self.replies = replies }
    }

    private final class Handler: ChannelInboundHandler {
        typealias InboundIn = HTTPServerRequestPart
        typealias OutboundOut = HTTPServerResponsePart

        private let script: Script
        private var number = 0

        init(_ script: Script) { self.script = script }

        func channelRead(context: ChannelHandlerContext, data: NIOAny) {
            switch unwrapInboundIn(data) {
            case .head(let head):
                number = script.requests.withLock {
                    $0.append(head)
                    return $0.count
                }
            case .body: break
            case .end: send(script.replies[min(number, script.replies.count) - 1], context)
            }
        }

        private func send(_ reply: Reply, _ context: ChannelHandlerContext) {
            switch reply {
            case .silence: break
            case .disconnect: context.close(promise: nil)
            case .status(let code, let body, let headers):
                var head = HTTPResponseHead(version: .http1_1, status: .init(statusCode: code))
                head.headers.add(contentsOf: headers.map { ($0.key, $0.value) })
                head.headers.add(name: "Content-Length", value: "\(body.utf8.count)")
                context.write(wrapOutboundOut(.head(head)), promise: nil)
                context.write(
                    wrapOutboundOut(.body(.byteBuffer(ByteBuffer(string: body)))),
                    promise: nil
                )
                context.writeAndFlush(wrapOutboundOut(.end(nil)), promise: nil)
            }
        }
    }

    static let keys = [
        "AWS_ACCESS_KEY_ID": "hidden-id", "AWS_SECRET_ACCESS_KEY": "hidden-secret",
        "AWS_SESSION_TOKEN": "hidden-token",
    ]
    private static let loops = MultiThreadedEventLoopGroup(numberOfThreads: 1)

    private let script: Script
    private let channel: any Channel

    init(_ replies: Reply...) throws {
        let script = Script(replies)
        self.script = script
        channel = try ServerBootstrap(group: Self.loops).childChannelInitializer { channel in
            script.connections.add(1, ordering: .relaxed)
            return channel.eventLoop.makeCompletedFuture {
                try channel.pipeline.syncOperations.configureHTTPServerPipeline()
                try channel.pipeline.syncOperations.addHandler(Handler(script))
            }
        }.bind(host: "127.0.0.1", port: 0).wait()
    }

    deinit { channel.close(promise: nil) }

    var url: String { "http://127.0.0.1:\(channel.localAddress?.port ?? 0)" }
    var heads: [HTTPRequestHead] { script.requests.withLock { $0 } }
    var requests: [String] { heads.map { "\($0.method.rawValue) \($0.uri)" } }
    var connections: Int { script.connections.load(ordering: .relaxed) }

    /// A store that uses this server.
    func store(_ variables: [String: String] = keys) throws -> any ArchiveStore {
        var location = try ArchiveLocation("s3://bucket")
        location.endpoint = url
        return try location.open(environment: variables).store
    }
}
