using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;
using Trireme.Primitives;

namespace Trireme.Kubelet.Os;

/// <summary>What a project has stored, and its limit, which is 0 if it has none.</summary>
internal readonly record struct ProjectUsage(long Bytes, long Files, long LimitBytes);

/// <summary>A file's project, which is 0 for none, and whether what is created in a directory inherits it.</summary>
internal readonly record struct FileProject(uint Id, bool IsInherited = false);

/// <summary>The project quotas of one file system. A failed call throws an <see cref="IOException"/>.</summary>
internal interface IProjectQuotas
{
    /// <summary>Whether the kernel enforces them there.</summary>
    bool AreEnforced { get; }

    /// <summary>The project of a directory or regular file; none on a file system without projects.</summary>
    FileProject ProjectOf(string path);

    void SetProject(string path, FileProject project);

    ProjectUsage UsageOf(uint project);

    void SetLimit(uint project, long bytes);
}

/// <summary>Project quotas of ext4 and XFS, through <c>quotactl_fd</c> of Linux 5.14.</summary>
/// <param name="directory">Any directory of the file system.</param>
internal sealed class ProjectQuotas(string directory) : IProjectQuotas
{
    private const uint GetState = ('X' << 8) + 8;
    private const uint GetQuota = 0x800007;
    private const uint SetQuota = 0x800008;
    private const nuint GetAttributes = 0x801c581f;
    private const nuint SetAttributes = 0x401c5820;
    private const uint InheritProject = 0x200;
    private const int BlockBytes = 1024;

    // The fields of struct if_dqblk, in words of 64 bits.
    private const int HardLimit = 0;
    private const int UsedBytes = 2;
    private const int UsedFiles = 5;
    private const int ValidFields = 8;
    private const int QuotaWords = 9;

    // The fields of struct fsxattr, in words of 32 bits.
    private const int Flags = 0;
    private const int Project = 3;
    private const int AttributeWords = 7;

    public bool AreEnforced
    {
        get
        {
            // struct fs_quota_statv begins with its version, and has its flags from the third byte on.
            const long ProjectsEnforced = 1 << (16 + 5);
            var state = new long[32];
            state[0] = 1;
            return Directory.Exists(directory)
                && Control(GetState, 0, state) == 0
                && (state[0] & ProjectsEnforced) != 0;
        }
    }

    public FileProject ProjectOf(string path)
    {
        using var file = Open(path);
        return AttributesOf(file) is { } attributes
            ? new(attributes[Project], (attributes[Flags] & InheritProject) != 0)
            : default;
    }

    public void SetProject(string path, FileProject project)
    {
        using var file = Open(path);
        var attributes = AttributesOf(file)
            ?? throw Failure("read the project of a file", Marshal.GetLastPInvokeError());
        attributes[Project] = project.Id;
        attributes[Flags] &= ~InheritProject;
        attributes[Flags] |= project.IsInherited ? InheritProject : 0;
        if (Libc.Ioctl(file, SetAttributes, attributes) != 0)
        {
            throw Failure("set the project of a file", Marshal.GetLastPInvokeError());
        }
    }

    public ProjectUsage UsageOf(uint project)
    {
        // XFS answers so for a project that it has no record of.
        const int NotFound = 2;
        var quota = new long[QuotaWords];
        return Control(GetQuota, project, quota) is var error and not (0 or NotFound)
            ? throw Failure("read a project quota", error)
            : new(quota[UsedBytes], quota[UsedFiles], quota[HardLimit] * BlockBytes);
    }

    public void SetLimit(uint project, long bytes)
    {
        const int BlockLimits = 1;
        var quota = new long[QuotaWords];
        quota[HardLimit] = (bytes / BlockBytes) + (bytes % BlockBytes == 0 ? 0 : 1);
        quota[ValidFields] = BlockLimits;
        if (Control(SetQuota, project, quota) is var error and not 0)
        {
            throw Failure("set a project quota", error);
        }
    }

    private static uint[]? AttributesOf(SafeFileHandle file)
    {
        var attributes = new uint[AttributeWords];
        return Libc.Ioctl(file, GetAttributes, attributes) == 0 ? attributes : null;
    }

    // .NET opens no directories.
    private static SafeFileHandle Open(string path)
    {
        const int ReadOnlyAndCloseOnExec = 0x80000;
        var descriptor = Libc.Open(path, ReadOnlyAndCloseOnExec);
        return descriptor >= 0
            ? new SafeFileHandle(descriptor, ownsHandle: true)
            : throw Failure($"open {path}", Marshal.GetLastPInvokeError());
    }

    private static IOException Failure(string action, int error) =>
        new($"cannot {action}: {Marshal.GetPInvokeErrorMessage(error)}");

    /// <summary>Returns the kernel's error number, or 0.</summary>
    private int Control(uint command, uint project, long[] data)
    {
        const int QuotactlFd = 443; // The same on every architecture.
        const uint OfProjects = 2;
        using var file = Open(directory);
        return Libc.SystemCall(QuotactlFd, file, (command << 8) | OfProjects, project, data) == 0
            ? 0
            : Marshal.GetLastPInvokeError();
    }
}
