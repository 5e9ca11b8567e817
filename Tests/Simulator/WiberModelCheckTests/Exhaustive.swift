import Foundation

/// Whether explorations visit every state, as in `./dev soak`, or only the first few thousand.
let isExhaustive = ProcessInfo.processInfo.environment["WIBER_SOAK"] != nil
