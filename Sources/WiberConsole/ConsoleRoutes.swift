import HTTPTypes
package import Hummingbird
import NIOCore
package import WiberConfig
import WiberWire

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
    private let version: String

    /// Creates the routes.
    ///
    /// `version` is the release that the console shows.
    package init(mode: Mode, access: ConsoleAccess, version: String) {
        self.mode = mode
        self.access = access
        self.version = version
    }

    /// Adds the routes, unless the console is disabled.
    package func add(to router: Router<BasicRequestContext>) {
        guard access != .disabled else { return }
        add("/", Array(ConsoleAssets.page().utf8), as: "text/html", to: router)
        add("/console.js", ConsoleAssets.script, as: "text/javascript", to: router)
        add("/console.css", ConsoleAssets.style, as: "text/css", to: router)
        var json = JSONWriter()
        json.object { json in
            json.field("version", version)
            json.field("mode", mode.rawValue)
            json.field("read_only", access == .readOnly)
        }
        add("/api/console", json.bytes, as: "application/json", to: router)
        GuideRoutes().add(to: router)
    }

    private func add(
        _ path: RouterPath,
        _ bytes: [UInt8]?,
        as type: String,
        to router: Router<BasicRequestContext>
    ) {
        guard let bytes else { return }
        let body = ByteBuffer(bytes: bytes)
        router.get(path) { _, _ in
            Response(
                status: .ok,
                headers: [.contentType: type + "; charset=utf-8", .cacheControl: "no-cache"],
                body: .init(byteBuffer: body)
            )
        }
    }
}
