import CWiber

/// Names the threads of a node, for `top -H`, profilers and `wiber_thread_cpu_seconds_total`.
public enum ThreadName {
    /// The start of the name of each thread that a node has named.
    public static let prefix = "wiber-"

    /// Names the calling thread; the kernel keeps 15 bytes.
    static func set(_ role: String) { wiber_name_thread(prefix + role) }
}
