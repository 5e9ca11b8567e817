import NIOCore
import NIOHTTP1
import WiberBackup

/// An archive in an S3 bucket.
struct S3Archive: ArchiveStore {
    /// The usual size of a part; rounding keeps all parts above the 5 MiB that S3 requires.
    private static let partBytes = 8 << 20
    private static let partsInFlight = 4
    private static let deletionsInFlight = 8
    /// The limit on the pages of one listing, each of which has up to 1,000 names.
    private static let pagesMax = 20_000

    let client: S3Client
    /// The start of all keys, without a `/` at either end.
    let prefix: String
    /// The headers of each request that creates an object.
    var creationHeaders: [String: String] = [:]

    func list(_ folder: String) throws(ArchiveError) -> [String] {
        let start = try keyPrefix(of: folder)
        let query = ["list-type": "2", "prefix": start, "delimiter": "/"]
        var names: [String] = []
        try attempt("list \(folder)/") { () throws(RequestFailure) in
            try forEachPage(
                of: S3Request(method: .GET, query: query, element: "ListBucketResult"),
                markers: ["continuation-token": "NextContinuationToken"]
            ) { page in
                let keys =
                    page.all("Contents").map { $0["Key"] }
                    + page.all("CommonPrefixes").map { $0["Prefix"] }
                names += keys.compactMap { Self.name(of: $0, after: start) }
            }
        }
        return names.sorted()
    }

    func put(_ path: String, _ bytes: [UInt8]) throws(ArchiveError) {
        let key = try key(of: path)
        let parts = min((bytes.count + Self.partBytes / 2) / Self.partBytes, 10_000)
        try attempt("store \(path)") { () throws(RequestFailure) in
            guard parts < 2 else { return try upload(bytes, as: key, parts: parts) }
            let body = Self.buffer(bytes[...])
            try client.send(S3Request(method: .PUT, key: key, headers: creationHeaders, body: body))
        }
    }

    func read(_ path: String, _ range: Range<Int>) throws(ArchiveError) -> [UInt8] {
        // HTTP has no empty range, but a missing object must still be reported.
        let asked = range.isEmpty ? 0..<1 : range
        let request = S3Request(method: .GET, key: try key(of: path), range: asked)
        do {
            let body = try client.send(request).body
            return range.isEmpty ? [] : body
        } catch {
            if error.code == "NoSuchKey" { throw .missing(object: path) }
            throw .failed(what: "read \(path)", reason: error.reason)
        }
    }

    /// Sends one request per object, because those are free on AWS and every server has them.
    func remove(_ paths: [String]) throws(ArchiveError) {
        for step in ArchivePath.deletionSteps(paths) where !step.isEmpty {
            let keys = try step.map(key(of:))
            let what = step.count == 1 ? step[0] : "\(step.count) objects, such as \(step[0])"
            try attempt("delete \(what)") { () throws(RequestFailure) in
                try client.send(count: keys.count, width: Self.deletionsInFlight) {
                    S3Request(method: .DELETE, key: keys[$0], harmlessCode: "NoSuchKey")
                }
            }
        }
    }

    /// Aborts multipart uploads.
    ///
    /// MinIO lists no uploads for the prefix of a folder, but expires them by itself after a day.
    func removeUnfinished(
        in folder: String,
        where isAbandoned: (String) -> Bool
    ) throws(ArchiveError) {
        let start = try keyPrefix(of: folder)
        let query = ["uploads": "", "prefix": start]
        var aborts: [S3Request] = []
        try attempt("delete the unfinished uploads in \(folder)/") { () throws(RequestFailure) in
            try forEachPage(
                of: S3Request(
                    method: .GET,
                    query: query,
                    element: "ListMultipartUploadsResult",
                    harmlessCode: "NotImplemented"
                ),
                markers: ["key-marker": "NextKeyMarker", "upload-id-marker": "NextUploadIdMarker"]
            ) { page in
                for upload in page.all("Upload") {
                    guard let name = Self.name(of: upload["Key"], after: start),
                        !name.contains("/"),
                        let id = upload["UploadId"], isAbandoned(name)
                    else { continue }
                    aborts.append(Self.abort(id, of: start + name))
                }
            }
            try client.send(count: aborts.count, width: Self.deletionsInFlight) { aborts[$0] }
        }
    }

    private func upload(_ bytes: [UInt8], as key: String, parts: Int) throws(RequestFailure) {
        var begin = S3Request(method: .POST, key: key, query: ["uploads": ""], element: "UploadId")
        begin.headers = creationHeaders
        let id = try client.send(begin).xml["UploadId"] ?? ""
        // Some servers require that all parts but the last have the same size.
        let size = (bytes.count + parts - 1) / parts
        do throws(RequestFailure) {
            let tags = try client.send(count: parts, width: Self.partsInFlight) { index in
                S3Request(
                    method: .PUT,
                    key: key,
                    query: ["partNumber": "\(index + 1)", "uploadId": id],
                    body: Self.buffer(bytes.dropFirst(index * size).prefix(size))
                )
            }
            let list = tags.enumerated().map { index, tag in
                "<Part><PartNumber>\(index + 1)</PartNumber><ETag>\(XMLText.escaped(tag ?? ""))</ETag></Part>"
            }
            let document = "<CompleteMultipartUpload>\(list.joined())</CompleteMultipartUpload>"
            try client.send(
                S3Request(
                    method: .POST,
                    key: key,
                    query: ["uploadId": id],
                    body: ByteBuffer(string: document),
                    element: "ETag"
                )
            )
        } catch {
            // If this fails too, `removeUnfinished` finds the upload later.
            _ = try? client.send(Self.abort(id, of: key))
            throw error
        }
    }

    /// Repeats a listing until it is complete.
    ///
    /// `markers` has the parameters that continue it, and the elements that give their values.
    private func forEachPage(
        of first: S3Request,
        markers: [String: String],
        _ body: (XMLText) -> Void
    ) throws(RequestFailure) {
        var request = first
        for _ in 0..<Self.pagesMax {
            let page = try client.send(request).xml
            body(page)
            guard page["IsTruncated"] == "true" else { return }
            let previous = request.query
            for (parameter, element) in markers { request.query[parameter] = page[element] }
            guard request.query != previous, request.query != first.query else { break }
        }
        throw RequestFailure(
            reason: "the server's listing does not end. Check that it supports ListObjectsV2."
        )
    }

    private func attempt(
        _ what: String,
        _ body: () throws(RequestFailure) -> Void
    ) throws(ArchiveError) {
        do { try body() } catch { throw .failed(what: what, reason: error.reason) }
    }

    private func key(of path: String) throws(ArchiveError) -> String {
        let parts = try ArchivePath.parts(of: path)
        // Without a key, the request would apply to the bucket itself.
        guard !parts.isEmpty else { throw .missing(object: path) }
        return try keyPrefix(of: "") + parts.joined(separator: "/")
    }

    private func keyPrefix(of folder: String) throws(ArchiveError) -> String {
        try ArchivePath.parts(of: prefix + "/" + folder).map { $0 + "/" }.joined()
    }

    /// The rest of a key; `nil` for the empty object with which some tools mark a folder.
    private static func name(of key: String?, after start: String) -> String? {
        guard let key, key.utf8.starts(with: start.utf8), key != start else { return nil }
        return String(decoding: key.utf8.dropFirst(start.utf8.count), as: UTF8.self)
    }

    private static func abort(_ id: String, of key: String) -> S3Request {
        S3Request(method: .DELETE, key: key, query: ["uploadId": id], harmlessCode: "NoSuchUpload")
    }

    private static func buffer(_ bytes: ArraySlice<UInt8>) -> ByteBuffer {
        bytes.withUnsafeBytes { ByteBuffer(bytes: $0) }
    }
}
