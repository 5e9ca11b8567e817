import WiberJetStream
import WiberShardContext

/// Reads the tasks of Celery and Dramatiq for one request, with a limit on its work.
final class FrameworkTaskReader {
    /// The size up to which every payload is read, in bytes.
    private static let smallLength = 16 << 10

    private let meter: WorkMeter
    /// The bytes that are left for larger payloads.
    private var budget = 4 << 20

    init(_ meter: WorkMeter) { self.meter = meter }

    func task(in payload: UnsafeRawBufferPointer) -> FrameworkTask? {
        guard FrameworkTask.mayBe(in: payload) else { return nil }
        if payload.count > Self.smallLength {
            guard payload.count <= budget else { return nil }
            budget -= payload.count
        }
        meter.charge(formatted: payload.count)
        return FrameworkTask(payload: payload)
    }
}
