import WiberFuzz

/// The libFuzzer entry point, which `./dev fuzz` builds and runs.
@c(LLVMFuzzerTestOneInput)
public func fuzz(_ bytes: UnsafeRawPointer?, _ count: Int) -> CInt {
    Probe.check(UnsafeRawBufferPointer(start: bytes, count: count))
    return 0
}
