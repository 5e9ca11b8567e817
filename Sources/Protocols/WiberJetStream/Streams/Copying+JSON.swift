import WiberBase
import WiberJSON
import WiberPeerProtocol
import WiberSubject

/// The JSON of transforms, republishing, mirrors and sources.
enum CopyingFields {
    typealias Transform = TopicConfiguration.Transform

    static let transform = FieldTable(
        Transform(),
        [Field("src", \.source, .text, .always), Field("dest", \.destination, .text, .always)]
    )

    static let republish = FieldTable(
        TopicConfiguration.Republish(),
        [
            Field("src", \.transform.source, .text, default: ">"),
            Field("dest", \.transform.destination, .text, .always),
            Field("headers_only", \.isHeadersOnly, .flag),
        ]
    )

    private static let external = FieldTable(
        External(),
        [
            Field("api", \.api, .text, .always), Field("deliver", \.deliver, .text),
            Field("wiber_consume", \.consumes, .optional(.flag)),
        ]
    )

    /// Another API as `{"api":"$JS.hub.API"}`, which clients also write for a domain.
    private static let remote = FieldKind<External>(external.type) { json in
        guard let value = try FieldKind.object(external).read(&json), !value.api.isEmpty else {
            return nil
        }
        guard value.api.utf8.count <= 255, value.api.utf8.withUnsafeBytes(Subject.isLiteral) else {
            throw APIError.invalidStream("external.api must be a subject without wildcards")
        }
        return value
    } write: { value, json in
        json.object { external.write(value, into: &$0) }
    }

    private static let consumer = FieldTable(
        TopicConfiguration.OriginConsumer(),
        [Field("name", \.name, .text), Field("deliver_subject", \.deliverSubject, .text)]
    )

    static let origin = FieldTable(
        TopicConfiguration.Origin(),
        [
            Field("name", \.name, .text, .always),
            Field("opt_start_seq", \.startSequence, .unsigned),
            Field("opt_start_time", \.startTime, .time),
            Field("filter_subject", \.filter, .text),
            Field("subject_transforms", \.transforms, .list(.object(transform))),
            Field("external", \.external, remote),
            Field("consumer", \.consumer, .optional(.object(consumer))),
        ]
    )

    static func origin(isMirror: Bool) -> FieldKind<TopicConfiguration.Origin> {
        FieldKind.object(origin).sending { origin in
            var places: [Destination] = origin.isRemote ? [.api(origin, isMirror: isMirror)] : []
            if !origin.deliverPrefix.isEmpty {
                places.append(.deliveries("\(origin.deliverStart)\(isMirror ? "M" : "S").*"))
            }
            // The copy acknowledges the messages of the consumer that it names.
            if let name = origin.consumer?.name {
                places.append(.subjects("$JS.ACK.\(origin.name).\(name).>"))
            }
            return places
        }
    }

    /// Writes the fields `mirror` and `sources` of stream info.
    static func write(
        _ copying: TopicConfiguration.Copying,
        _ reported: [OriginStatus],
        now: Timestamp,
        into json: inout JSONWriter
    ) {
        let origins = OriginStatus.list(copying.origins, reported)
        if copying.mirror != nil, let (origin, status) = origins.first {
            json.object("mirror") { write(origin, status, isMirror: true, now: now, into: &$0) }
        } else if !origins.isEmpty {
            json.array("sources", origins) { json, entry in
                json.object {
                    write(entry.origin, entry.status, isMirror: false, now: now, into: &$0)
                }
            }
        }
    }

    private static func write(
        _ origin: TopicConfiguration.Origin,
        _ status: OriginStatus,
        isMirror: Bool,
        now: Timestamp,
        into json: inout JSONWriter
    ) {
        json.field("name", origin.name)
        if origin.isRemote {
            json.key("external")
            remote.write(External(api: origin.apiPrefix, deliver: origin.deliverPrefix), &json)
        }
        json.field("lag", status.lag)
        let silence = now.rawValue - min(now, status.lastContact).rawValue
        json.field("active", signed: status.lastContact == .zero ? -1 : Int64(clamping: silence))
        if let error = status.problem?.error(isMirror: isMirror) {
            json.object("error") { json in
                json.field("code", error.status)
                json.field("err_code", error.code)
                json.field("description", error.text)
            }
        }
        if !origin.filter.isEmpty { json.field("filter_subject", origin.filter) }
        guard !origin.transforms.isEmpty else { return }
        json.array("subject_transforms", origin.transforms) { json, rule in
            json.object { transform.write(rule, into: &$0) }
        }
    }
}

/// The field `external` of an origin.
private struct External: Equatable {
    var api: ByteString = ""
    var deliver: ByteString = ""
    var consumes: Bool?
}

extension TopicConfiguration.Origin {
    fileprivate var external: External {
        get {
            let consumes = mode == .consuming || mode == .passive ? mode == .consuming : nil
            return External(api: apiPrefix, deliver: deliverPrefix, consumes: consumes)
        }
        set {
            (apiPrefix, deliverPrefix) = (newValue.api, newValue.deliver)
            mode = Mode(consumes: newValue.consumes)
        }
    }
}

extension OriginStatus.Problem {
    fileprivate func error(isMirror: Bool) -> APIError {
        switch self {
        case .missing: .streamNotFound
        case .unavailable, .unreachable: APIError(503, 10_008, text)
        case .recreated, .behind, .replaced, .diverged: APIError(500, 10_029, text)
        case .full: APIError(503, 10_077, text)
        case .tooLarge: APIError(400, 10_054, text)
        case .sealed: APIError(400, 10_109, text)
        case .resources, .future: APIError(503, 10_023, text)
        case .kept: APIError(500, 10_111, text)
        case .consumerMissing: APIError(404, 10_014, text)
        case .consumerPolicy: APIError(400, isMirror ? 10_214 : 10_217, text)
        case .consumerRefused, .consumerPaused, .notImported, .unknownRemote, .denied,
            .undelivered, .unconfirmed, .outdated, .incomplete:
            APIError(500, 10_045, text)
        }
    }
}
