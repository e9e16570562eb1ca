using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using Trireme.Component.Mounts;
using Trireme.Primitives;

namespace Trireme.Cluster.Engines;

/// <summary>The folder in which Trireme keeps the engines that it brings itself, for all machines of a host.</summary>
/// <remarks>
/// <code>
/// current -> sets/ID      what is in use; replaced in one step
/// former -> sets/ID       what was in use before
/// sets/ID/bin             programs
/// sets/ID/cni             CNI plugins
/// sets/ID/engines.json    what they are, with checksums (<see cref="EngineSet"/>)
/// .work                   of an installation that is under way, or was killed
/// </code>
/// Components are started by way of <c>current</c>: a new set counts from their next start on.
/// </remarks>
/// <param name="Root">Its path, absolute.</param>
public sealed record EngineFolder(string Root)
{
    /// <summary>The folder of this host; the variable <c>TRIREME_ENGINES</c> names another.</summary>
    public static EngineFolder Default() => new(Given() ?? "/var/lib/trireme-engines");

    /// <summary>The folder of a machine.</summary>
    public static EngineFolder Of(MachineConfig? config) => config?.EngineFolder is { } path ? new(path) : Default();

    /// <summary>What the variable <c>TRIREME_ENGINES</c> names; null when it is not set.</summary>
    public static string? Given() => Environment.GetEnvironmentVariable("TRIREME_ENGINES") is { Length: > 0 } given ? Path.GetFullPath(given) : null;

    public string Current => Path.Combine(Root, "current");

    public string Programs => Path.Combine(Current, "bin");

    public string CniPlugins => Path.Combine(Current, "cni");

    private string Former => Path.Combine(Root, "former");

    internal string Work => Path.Combine(Root, ".work");

    /// <summary>What is installed; null when nothing is.</summary>
    public EngineSet? Installed() => Read(Current);

    /// <summary>What is installed, as a source to copy from; null when nothing is.</summary>
    public EngineBundle? AsBundle() => Installed() is { } set ? new EngineBundle(Current, set) : null;

    /// <summary>Whether a process on this host runs an engine from this folder.</summary>
    internal bool IsRunning(Engine engine)
    {
        var prefix = (Directory.Exists(Root) ? MountPoints.RealPath(Root) : Root) + "/";
        return Running().Any(p => p.StartsWith(prefix, StringComparison.Ordinal) && Path.GetFileName(p) == engine.Program);
    }

    /// <summary>Makes the set that was in use before the one in use again, and the present one the former.</summary>
    /// <exception cref="PhaseException">There is none, or its etcd could not read what the present one has written.</exception>
    public EngineSet GoBack()
    {
        var former = Read(Former) ?? throw new PhaseException($"There are no previous engines to roll back to in {Root}");
        if (former.VersionOf(Engine.Etcd) is { } old && Installed()?.VersionOf(Engine.Etcd) is { } now && old < new Version(now.Major, now.Minor))
        {
            throw new PhaseException($"etcd {old} cannot read data written by {now}: restore an earlier snapshot to roll back");
        }

        // After a downgrade, or a join with a newer bundle, the previous set has the newer etcd.
        if (former.VersionOf(Engine.Etcd) is { } newer && newer.Minor > Installed()?.VersionOf(Engine.Etcd)?.Minor)
        {
            throw new PhaseException(
                $"Rolling back would upgrade etcd to {newer}: run 'trireme engines install --from {Former}' to keep etcd");
        }

        Use(new FileInfo(Former).LinkTarget!);
        return former;
    }

    private static EngineSet? Read(string set)
    {
        try
        {
            return EngineManifest.Read(set);
        }
        catch (Exception e) when (e is IOException or PhaseException)
        {
            // Nothing, or nothing that can be trusted: it is installed again.
            return null;
        }
    }

    /// <summary>Whether what is installed has every engine in a version that will do.</summary>
    public bool IsSufficient() => Installed() is { } set
        && Engine.All.All(e => set.VersionOf(e) is { } version ? e.Takes(version) : e == Engine.Runc)
        && set.Files.All(f => File.Exists(Path.Combine(Current, f.Path)));

    /// <summary>Files of the installed set that are missing or not as they were installed.</summary>
    public IReadOnlyList<string> Damaged(EngineSet set) => [.. set.Files.Where(f => HashOf(Path.Combine(Current, f.Path)) != f.Sha256).Select(f => f.Path)];

    /// <summary>The SHA-256 of a file in hexadecimal digits; null when it cannot be read.</summary>
    internal static string? HashOf(string path)
    {
        try
        {
            using var stream = File.OpenRead(path);
            return Convert.ToHexStringLower(SHA256.HashData(stream));
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    /// <summary>Makes a finished set the one in use, and removes all but the former that no process runs from.</summary>
    internal void Adopt(string finished)
    {
        var sets = Path.Combine(Root, "sets");
        Directory.CreateDirectory(sets);
        var id = RandomNumberGenerator.GetHexString(8, lowercase: true);
        Directory.Move(finished, Path.Combine(sets, id));
        Use(Path.Combine("sets", id));
        var used = Running().Append(Path.Combine(Root, new FileInfo(Former).LinkTarget ?? "") + "/").ToList();
        foreach (var old in Directory.EnumerateDirectories(sets).Where(s => Path.GetFileName(s) != id && !used.Any(p => p.StartsWith(s + "/", StringComparison.Ordinal))))
        {
            Directory.Delete(old, recursive: true);
        }
    }

    // A set that is damaged is no way back.
    private void Use(string set)
    {
        var before = Installed() is { } present && Damaged(present).Count == 0 ? new FileInfo(Current).LinkTarget : null;
        Link(Current, set);
        if (before is not null)
        {
            Link(Former, before);
        }
    }

    private static void Link(string path, string set)
    {
        File.Delete(path + ".new");
        File.CreateSymbolicLink(path + ".new", set);

        // .NET moves no link to a directory over another.
        if (Libc.Rename(path + ".new", path) != 0)
        {
            throw new IOException($"{path} cannot be replaced: {Marshal.GetLastPInvokeErrorMessage()}");
        }
    }

    // Paths of the programs that run on this host, as far as this user may see them.
    private static IEnumerable<string> Running()
    {
        foreach (var process in Directory.EnumerateDirectories("/proc").Where(d => int.TryParse(Path.GetFileName(d), CultureInfo.InvariantCulture, out _)))
        {
            string? program = null;
            try
            {
                program = new FileInfo(Path.Combine(process, "exe")).LinkTarget;
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                // It has ended, or is another user's.
            }

            if (program is not null)
            {
                yield return program;
            }
        }
    }
}
