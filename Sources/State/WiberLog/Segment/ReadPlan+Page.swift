import WiberBase

/// Reads for one message (docs/design/reads.md#pages).
///
/// A page is the run of chunks from one row of the sparse index to the next, or one window of the
/// bodies of a larger chunk. Pages do not overlap, so a cache of them keeps each body once.
extension ReadPlan {
    /// Reads the page that has `sequence`, where `start` is the row at or before it.
    ///
    /// The page of an uncompressed file is followed by the ``MessagePlaces`` of its chunks.
    func page(
        of sequence: Sequence,
        from start: ChunkPosition,
        _ reader: inout SegmentReader
    ) throws(LogError) -> [Chunk] {
        let pageEnd = min(end, start.offset + sparseInterval)
        reader.prefetch(at: start.offset, count: pageEnd - start.offset)
        var position = start
        var chunks: [Chunk] = []
        var places = MessagePlaces.Builder()
        var hasTarget = false
        do throws(LogError) {
            while position.offset < (hasTarget ? pageEnd : end) {
                let header = try reader.verify(position, of: group, withBodies: false)
                defer { position = position.after(header) }
                guard header.count > 0 else { continue }
                let isLarge = header.storedLength > sparseInterval
                if !isLarge || !hasTarget && sequence < header.nextSequence {
                    if isLarge { places = MessagePlaces.Builder() }
                    try reader.addPlaces(at: position.offset, header, to: &places)
                }
                if header.nextSequence <= sequence {
                    // Damage to the bodies of a neighbour must not fail the read.
                    let chunk =
                        isLarge ? nil : try? reader.chunk(position, header, withBodies: true)
                    if let chunk { chunks.append(chunk) } else { chunks = [] }
                } else if isLarge {
                    if hasTarget { break }
                    let page = try reader.excerpt(
                        position,
                        header,
                        around: sequence,
                        sparseInterval
                    )
                    return [page] + places.chunks
                } else {
                    chunks.append(try reader.chunk(position, header, withBodies: true))
                    hasTarget = true
                }
            }
        } catch {
            if !hasTarget { throw error }
        }
        return hasTarget ? chunks + places.chunks : []
    }
}
