import Glibc
import WiberFuzz

private let target: FuzzTarget = {
    let name = getenv("WIBER_FUZZ_TARGET").map { String(cString: $0) } ?? ""
    if let target = FuzzTarget(rawValue: name) { return target }
    print("Set WIBER_FUZZ_TARGET to one of \(FuzzTarget.allCases.map(\.rawValue)).")
    exit(2)
}()

/// The libFuzzer entry point, which `./dev fuzz` builds and runs.
@c(LLVMFuzzerTestOneInput)
public func fuzz(_ bytes: UnsafeRawPointer?, _ count: Int) -> CInt {
    target.check(UnsafeRawBufferPointer(start: bytes, count: count))
    return 0
}
