using Trireme.Primitives;

namespace Trireme.Ceph;

/// <summary>Ceph refused a request or did not answer. After a timeout the request may still take effect.</summary>
public sealed class CephException(int errno, string message) : ExpectedException(message)
{
    public const int NotPermitted = 1;
    public const int NotFound = 2;
    public const int InputOutput = 5;
    public const int TryAgain = 11;
    public const int AccessDenied = 13;
    public const int Busy = 16;
    public const int AlreadyExists = 17;
    public const int Invalid = 22;
    public const int NotInstalled = 65;
    public const int Blocklisted = 108;
    public const int TimedOut = 110;
    public const int Canceled = 125;

    /// <summary>The positive Linux error number.</summary>
    public int Errno => errno;

    public bool IsNotFound => errno == NotFound;

    public bool IsAlreadyExists => errno == AlreadyExists;

    public bool IsTimeout => errno == TimedOut;
}
