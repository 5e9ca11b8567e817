public import WiberBase

/// A frame that may point into the input of a ``FrameReader``, and must not outlive that input.
public enum ReceivedFrame {
    /// An encoded Raft message for a group, which is still in the input.
    case raft(GroupID, UnsafeRawBufferPointer)
    /// A frame of any kind that has its own memory.
    case owned(Frame)

    /// The frame, with a copy of any borrowed bytes.
    var copy: Frame {
        switch self {
        case .raft(let group, let message): .raft(group, Array(message))
        case .owned(let frame): frame
        }
    }
}
