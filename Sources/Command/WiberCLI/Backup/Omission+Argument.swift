import ArgumentParser
import WiberAdminClient

extension Omission: ExpressibleByArgument {
    /// Each command lists the values that apply to it.
    package static var allValueStrings: [String] { [] }
}
