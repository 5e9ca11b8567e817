import Foundation
import WiberBase

/// The kernel's random ID for the current boot of the machine.
enum BootID {
    /// Zero if the ID cannot be read.
    static var current: UniqueID {
        let text = (try? String(contentsOfFile: "/proc/sys/kernel/random/boot_id", encoding: .utf8))
        let digits = (text ?? "").filter(\.isHexDigit)
        return UniqueID(
            high: UInt64(digits.prefix(16), radix: 16) ?? 0,
            low: UInt64(digits.dropFirst(16).prefix(16), radix: 16) ?? 0
        )
    }
}
