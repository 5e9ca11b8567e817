/// Collects messages into a chunk, which is finished at the end of an event-loop iteration.
public struct ChunkBuilder: Sendable {
    /// The size of the bodies from which their buffer becomes the chunk, instead of being copied.
    private static let inPlaceMin = 32 << 10

    private var table: [UInt8] = []
    /// The digests of the rows, up to the last one that has a digest.
    private var digests: [UInt8] = []
    /// The forms of the rows, up to the last one that has a form.
    private var forms: [UInt8] = []
    /// The bodies, after ``gap`` bytes of space for the header and the table.
    private var bodies: [UInt8] = []
    /// The size of the last chunk's header and table, which the next one is likely to have too.
    private var gap = 0
    /// The size of the last chunk's bodies, for which the next one reserves space.
    private var lastByteCount = 0
    private var baseTime = Timestamp.zero
    private var hasEventTimes = false
    /// The number of messages added since the last chunk.
    public private(set) var count = 0
    /// Whether any message has an ID.
    public private(set) var hasIDs = false
    /// Whether any message has a TTL.
    public private(set) var hasTimesToLive = false

    /// Creates an empty builder.
    public init() {}

    /// The total size of the bodies, in bytes.
    public var byteCount: Int { count == 0 ? 0 : bodies.count - gap }
    /// Whether there is nothing to finish.
    @inlinable public var isEmpty: Bool { count == 0 }

    /// The number of removals that still fit into the chunk.
    public var removalsMax: Int {
        let used = ChunkHeader.size + table.count + count * (Digest128.size + 1) + byteCount
        return min(ChunkHeader.removalsMax, max(0, ChunkHeader.lengthMax - used) / Removal.size)
    }

    /// Whether a message with a body of `length` bytes at `time` fits into this chunk.
    public func fits(length: Int, time: Timestamp) -> Bool {
        count == 0
            || (count < ChunkHeader.countMax
                && byteCount + length <= ChunkHeader.bodiesTarget
                && time.rawValue - baseTime.rawValue <= UInt64(UInt32.max))
    }

    /// Adds a message and returns the size of its body, in bytes.
    ///
    /// - Precondition: the message ``fits(length:time:)``, and `time` is not before the last
    ///   message's.
    @discardableResult
    public mutating func append(
        _ message: MessageBody,
        time: Timestamp,
        digest: Digest128? = nil,
        form: JobForm? = nil,
        marks: JobMarks = []
    ) -> Int {
        if let digest { add(digest) }
        if form != nil || !marks.isEmpty { add(form, marks) }
        if RedrivenCopy.isCopy(message) { add(formByte: ChunkHeader.copyForm) }
        let start = beginBody()
        message.encode(into: &bodies)
        hasIDs = hasIDs || message.hasID
        hasTimesToLive = hasTimesToLive || message.timeToLive != nil
        addRow(from: start, time: time)
        return bodies.count - start
    }

    /// Adds a message whose body is already encoded, as forwarding nodes send it.
    ///
    /// - Precondition: as ``append(_:time:digest:form:marks:)``, and `body` decodes.
    public mutating func append(
        encoded body: UnsafeRawBufferPointer,
        hasID: Bool,
        hasTimeToLive: Bool,
        time: Timestamp,
        digest: Digest128? = nil,
        form: JobForm? = nil,
        marks: JobMarks = [],
        isCopy: Bool = false
    ) {
        if let digest { add(digest) }
        if form != nil || !marks.isEmpty { add(form, marks) }
        if isCopy { add(formByte: ChunkHeader.copyForm) }
        let start = beginBody()
        bodies.append(contentsOf: body)
        hasIDs = hasIDs || hasID
        hasTimesToLive = hasTimesToLive || hasTimeToLive
        addRow(from: start, time: time)
    }

    /// Stores the digest of the next row.
    private mutating func add(_ digest: Digest128) {
        fillDigests()
        digest.encode(into: &digests)
    }

    /// Stores the form of the next row.
    private mutating func add(_ form: JobForm?, _ marks: JobMarks) {
        add(formByte: (form?.rawValue ?? 0) | marks.rawValue)
    }

    /// Stores the byte of the next row in the column of forms, unless the row has one.
    private mutating func add(formByte: UInt8) {
        guard forms.count <= count else { return }
        forms.append(contentsOf: repeatElement(0, count: count - forms.count))
        forms.append(formByte)
    }

    /// Marks the rows since the last digest as having none.
    private mutating func fillDigests() {
        let missing = count * Digest128.size - digests.count
        if missing > 0 { digests.append(contentsOf: repeatElement(0, count: missing)) }
    }

    /// Returns the offset of the next body.
    private mutating func beginBody() -> Int {
        if count == 0, reservedBytes > 0 {
            bodies.reserveCapacity(gap + reservedBytes)
            bodies.append(contentsOf: repeatElement(0, count: gap))
        }
        return bodies.count
    }

    private mutating func addRow(from start: Int, time: Timestamp) {
        if count == 0 { baseTime = time }
        invariant(time >= baseTime, "time \(time) before \(baseTime)")
        let delta = time.rawValue - baseTime.rawValue
        invariant(delta <= UInt64(UInt32.max), "\(delta) ns in one chunk")
        if start < bodies.count, bodies[start] & MessageBody.eventTimeFlag != 0 {
            hasEventTimes = true
        }
        let length = UInt32(bodies.count - start)
        let checksum = CRC32C.checksum(bodies, in: start..<bodies.count)
        table.appendFields {
            $0.put(length)
            $0.put(UInt32(delta))
            $0.put(checksum)
        }
        count += 1
    }

    /// Returns the chunk and resets the builder.
    ///
    /// `header` supplies the fields that do not depend on the messages.
    ///
    /// - Precondition: there is at least one message, and at most ``removalsMax`` removals.
    public mutating func finish(_ header: ChunkHeader, removals: [Removal] = []) -> Chunk {
        invariant(count > 0 && count <= ChunkHeader.countMax, "\(count) messages")
        invariant(removals.count <= removalsMax, "\(removals.count) removals")
        var header = header
        header.kind = .messages
        header.count = UInt32(count)
        header.removalCount = UInt16(removals.count)
        for removal in removals { removal.encode(into: &table) }
        header.hasDigests = !digests.isEmpty
        if header.hasDigests {
            fillDigests()
            table += digests
            digests.removeAll(keepingCapacity: true)
        }
        header.hasForms = !forms.isEmpty
        if header.hasForms {
            table += forms
            table.append(contentsOf: repeatElement(0, count: count - forms.count))
            forms.removeAll(keepingCapacity: true)
        }
        header.hasIDs = hasIDs
        header.hasTimesToLive = hasTimesToLive
        header.hasEventTimes = hasEventTimes
        if hasEventTimes { header.awaitsTimeEntry = true }
        header.baseTime = baseTime
        let chunk = join(header)
        count = 0
        hasIDs = false
        hasTimesToLive = false
        hasEventTimes = false
        return chunk
    }

    /// The space that was reserved for the bodies, with a little more for a longer table.
    private var reservedBytes: Int {
        lastByteCount < Self.inPlaceMin ? 0 : lastByteCount + lastByteCount / 64
    }

    /// Whether the bodies are large, and leave little of their buffer empty.
    ///
    /// A chunk stays in memory, and a buffer that has grown may have twice the size that it needs.
    private var isBufferSnug: Bool {
        guard reservedBytes > 0 else { return false }
        // An array that must more than double grows to just the size that it needs.
        if count == 1, byteCount > 2 * reservedBytes {
            return gap == ChunkHeader.size + table.count
        }
        return (byteCount...byteCount + byteCount / 2).contains(reservedBytes)
    }

    /// Joins the header, the table and the bodies, and empties their buffers.
    private mutating func join(_ wanted: ChunkHeader) -> Chunk {
        let length = byteCount
        let isInPlace = isBufferSnug
        var (header, bytes) = (wanted, [UInt8]())
        bytes.reserveCapacity(ChunkHeader.size + table.count + (isInPlace ? 0 : length))
        Chunk.encodeHead(&header, checked: table, bodyCount: length, into: &bytes)
        if isInPlace {
            // This moves the bodies within their buffer, unless the gap has the right size.
            bodies.replaceSubrange(..<gap, with: bytes)
            (bytes, bodies) = (bodies, [])
        } else {
            bytes += bodies[gap...]
            bodies.removeAll(keepingCapacity: length < Self.inPlaceMin && reservedBytes == 0)
        }
        gap = length >= Self.inPlaceMin ? ChunkHeader.size + table.count : 0
        lastByteCount = min(length, ChunkHeader.bodiesTarget)
        table.removeAll(keepingCapacity: true)
        return Chunk(header: header, bytes: bytes)
    }
}
