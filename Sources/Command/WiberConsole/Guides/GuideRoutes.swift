import Foundation
import HTTPTypes
import Hummingbird
import NIOCore
import WiberGuides
import WiberSim

/// Serves the stories and the sandboxes (docs/guides.md, "HTTP routes").
struct GuideRoutes: Sendable {
    private static let commandBytesMax = 1_024

    private let stories = StoryCache()
    private let sandboxes = SandboxPool()

    init() {}

    func add(to router: Router<BasicRequestContext>) {
        router.get("/api/guides") { _, _ in Self.response(Guide.listJSON) }
        router.get("/api/guides/:id") { _, context in
            await Self.respond {
                let guide = try Self.guide(context.parameters.get("id"))
                return Self.response(try await stories.story(of: guide))
            }
        }
        router.post("/api/sandboxes") { request, _ in
            await Self.respond {
                let id = try Self.guideID(in: await Self.body(of: request))
                return Self.response(try await sandboxes.open(Self.guide(id)), status: .created)
            }
        }
        router.post("/api/sandboxes/:name") { request, context in
            await Self.respond {
                let name = context.parameters.get("name") ?? ""
                let reply = try await sandboxes.perform(Self.body(of: request), in: name)
                let isError = GuideFailure.isReported(in: reply)
                return Self.response(reply, status: isError ? .badRequest : .ok)
            }
        }
        router.delete("/api/sandboxes/:name") { _, context in
            await sandboxes.close(context.parameters.get("name") ?? "")
            return Response(status: .noContent)
        }
    }

    private static func response(_ json: [UInt8], status: HTTPResponse.Status = .ok) -> Response {
        Response(
            status: status,
            headers: [.contentType: "application/json"],
            body: .init(byteBuffer: ByteBuffer(bytes: json))
        )
    }

    /// Returns a failure's own message, which the server's middleware would replace with a generic
    /// one.
    private static func respond(_ handler: () async throws -> Response) async -> Response {
        do {
            return try await handler()
        } catch {
            let failure = error as? GuideFailure ?? .noSimulator
            return response(failure.json, status: failure.status)
        }
    }

    private static func guide(_ id: String?) throws(GuideFailure) -> Guide {
        guard let guide = id.flatMap(Guide.init) else {
            let ids = Guide.allCases.map(\.rawValue).joined(separator: ", ")
            throw GuideFailure(.notFound, "Unknown guide: use one of \(ids).")
        }
        return guide
    }

    private static func guideID(in body: [UInt8]) throws(GuideFailure) -> String {
        guard
            let id = (try? JSONDecoder().decode([String: String].self, from: Data(body)))?["guide"]
        else { throw GuideFailure(.badRequest, #"Send a body such as {"guide":"election"}."#) }
        return id
    }

    private static func body(of request: Request) async throws(GuideFailure) -> [UInt8] {
        guard request.headers[.contentType]?.hasPrefix("application/json") == true,
            let body = try? await request.body.collect(upTo: commandBytesMax)
        else {
            throw GuideFailure(
                .badRequest,
                "Send Content-Type: application/json and at most \(commandBytesMax) bytes."
            )
        }
        return Array(body.readableBytesView)
    }
}
