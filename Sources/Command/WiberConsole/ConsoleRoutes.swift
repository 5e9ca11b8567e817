import HTTPTypes
package import Hummingbird
import NIOCore
package import WiberConfig
import WiberJSON

/// Serves the console's page, its bundle and the guides.
package struct ConsoleRoutes: Sendable {
    /// The kind of process that serves the console, which decides the pages that it shows.
    package enum Mode: String, Sendable {
        /// A node.
        case node
        /// `wiber cluster up`, which can also start and stop nodes.
        case launcher
        /// `wiber guide`, which has no cluster.
        case guides
    }

    private let mode: Mode
    private let access: ConsoleAccess
    private let isMonitoringOnly: @Sendable () -> Bool

    /// Creates the routes.
    ///
    /// `isMonitoringOnly` returns whether the port refuses everything but monitoring.
    package init(
        mode: Mode,
        access: ConsoleAccess,
        isMonitoringOnly: @escaping @Sendable () -> Bool = { false }
    ) {
        self.isMonitoringOnly = isMonitoringOnly
        self.mode = mode
        self.access = access
    }

    /// Adds the routes, unless the console is disabled.
    package func add(to router: Router<BasicRequestContext>) {
        guard access != .disabled else { return }
        add("/", Array(ConsoleAssets.page().utf8), as: "text/html", to: router)
        add("/console.js", ConsoleAssets.script, as: "text/javascript", to: router)
        add("/console.css", ConsoleAssets.style, as: "text/css", to: router)
        router.get("/api/console") { _, _ in Self.response(info, as: "application/json") }
        GuideRoutes().add(to: router)
    }

    private var info: ByteBuffer {
        let isLimited = isMonitoringOnly()
        var json = JSONWriter()
        json.object { json in
            json.field("version", Version.current)
            json.field("mode", mode.rawValue)
            json.field("read_only", access == .readOnly || isLimited)
            json.field("monitoring_only", isLimited)
            json.field("guides", !isLimited)
        }
        return ByteBuffer(bytes: json.bytes)
    }

    private func add(
        _ path: RouterPath,
        _ bytes: [UInt8]?,
        as type: String,
        to router: Router<BasicRequestContext>
    ) {
        guard let bytes else { return }
        let body = ByteBuffer(bytes: bytes)
        router.get(path) { _, _ in Self.response(body, as: type) }
    }

    private static func response(_ body: ByteBuffer, as type: String) -> Response {
        Response(
            status: .ok,
            headers: [.contentType: type + "; charset=utf-8", .cacheControl: "no-cache"],
            body: .init(byteBuffer: body)
        )
    }
}
