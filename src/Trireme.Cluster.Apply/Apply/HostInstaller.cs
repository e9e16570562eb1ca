using System.Globalization;
using Trireme.Cluster.Engines;
using Trireme.Cluster.Packaging;
using Trireme.Cluster.Ssh;

namespace Trireme.Cluster.Apply;

/// <summary>Stages the release on one host, finds its dependencies, and installs it.</summary>
internal sealed class HostInstaller
{
    /// <summary>The scratch directory of <c>session.sh</c>, which goes with the session.</summary>
    public const string Stage = "/var/lib/trireme-apply";

    private readonly SshSession _session;
    private readonly ReleaseFolder _release;
    private readonly ReleaseFormat _format;
    private readonly IReadOnlyList<ReleaseFile> _dependencies;
    private readonly HashSet<string> _uploaded = [];
    private IReadOnlyList<string> _extraPackages = [];
    private bool _hasReceipt;

    /// <exception cref="PhaseException">The release has nothing for this host.</exception>
    public HostInstaller(
        SshSession session,
        ReleaseFolder release,
        ReleaseFormat? wanted,
        IReadOnlyDictionary<string, string> probe
    )
    {
        (_session, _release) = (session, release);
        var architecture = CpuArchitecture.Parse(probe["machine"])
            ?? throw new PhaseException($"its CPU architecture {probe["machine"]} is not supported");
        var native = Enum.Parse<ReleaseFormat>(probe["format"], ignoreCase: true);
        var isFirstInstall = probe["installed"] != "true";
        if (!isFirstInstall && wanted is not null && wanted != native)
        {
            throw new PhaseException(
                $"Trireme is already installed from a {probe["format"]}: remove 'package' from its entry"
            );
        }

        _format = wanted
            ?? (isFirstInstall && release.Find(native, architecture) is null ? ReleaseFormat.Tarball : native);
        Package = release.Find(_format, architecture)
            ?? throw new PhaseException($"{release.Root} has no {FormatName} for {architecture}");
        _dependencies = release.Dependencies(probe["id"], probe["version"], architecture);
    }

    public ReleaseFile Package { get; }

    /// <summary>Whether the installed files are those of the release.</summary>
    public bool IsCurrent { get; private set; }

    /// <summary>Where the package puts the binary. Another version may be there, or none.</summary>
    public string InstalledBinary => $"{Prefix}/lib/trireme/trireme";

    /// <summary>The release's binary.</summary>
    public string Binary => IsCurrent ? InstalledBinary : $"{Stage}/root{InstalledBinary}";

    /// <summary>Recommended packages that the host lacks and will not get.</summary>
    public IReadOnlyList<string> Skipped { get; private set; } = [];

    public bool InstallsDependencies => _format != ReleaseFormat.Tarball;

    public bool UsesApt => _format == ReleaseFormat.Deb;

    private string Prefix => _format == ReleaseFormat.Tarball ? "/usr/local" : "/usr";

    private string FormatName => _format.ToString().ToLowerInvariant();

    /// <summary>Makes <see cref="Binary"/> runnable without installing anything.</summary>
    public async Task StageAsync(CancellationToken stop)
    {
        IsCurrent = _hasReceipt = (
            await _session.TryAsync(new("has_receipt", FormatName, Prefix, Package.Sha256), stop)
        ).Succeeded;
        if (!IsCurrent)
        {
            await UploadAsync(Package, stop);
            await _session.RunAsync(Request("unpack"), stop);
            IsCurrent = (await _session.TryAsync(Request("is_installed"), stop)).Succeeded;
        }
    }

    /// <summary>Makes sure that the installation can succeed.</summary>
    /// <returns>What it would install, for people; null for nothing.</returns>
    /// <exception cref="PhaseException">A package that the host needs is not available.</exception>
    public async Task<string?> PrepareAsync(IReadOnlyList<string> required, CancellationToken stop)
    {
        _extraPackages = InstallsDependencies ? required : [];
        if (IsCurrent && _extraPackages.Count == 0)
        {
            return null;
        }

        await UploadAsync(Package, stop);
        if (_format == ReleaseFormat.Deb)
        {
            await ResolveDebsAsync(required, stop);
        }
        else
        {
            await _session.RunAsync(Request("can_install"), stop);
        }

        return string.Join(", ", _extraPackages.Prepend(Package.Name));
    }

    public async Task InstallAsync(CancellationToken stop)
    {
        await _session.RunAsync(Request("install"), stop);
        (IsCurrent, _hasReceipt) = (true, false);
        await WriteReceiptAsync(stop);
    }

    /// <summary>Lets the next run recognize the release without uploading it.</summary>
    public async Task WriteReceiptAsync(CancellationToken stop)
    {
        if (IsCurrent && !_hasReceipt)
        {
            _hasReceipt = (
                await _session.TryAsync(new("write_receipt", FormatName, Prefix, Package.Sha256), stop)
            ).Succeeded;
        }
    }

    /// <summary>Uploads what <c>upgrade --release</c> reads, and returns its path.</summary>
    public async Task<string> StageUpgradeAsync(CancellationToken stop)
    {
        var tarballs = _release.Files.Where(file => file.Package?.Format == ReleaseFormat.Tarball).ToList();
        if (tarballs.Count == 0)
        {
            throw new PhaseException($"an upgrade needs the release's tarball, and {_release.Root} has none");
        }

        foreach (var tarball in tarballs)
        {
            await UploadAsync(tarball, stop);
        }

        foreach (var name in new[] { ReleaseFolder.ChecksumsName, ReleaseFolder.SignatureName })
        {
            var path = Path.Combine(_release.Root, name);
            if (EngineFolder.HashOf(path) is { } hash)
            {
                await UploadAsync(new(name, path, hash), stop);
            }
        }

        return tarballs is [var only] ? $"{Stage}/{only.Name}" : Stage;
    }

    // Recommended packages come along if their source has them all, and never block an installation.
    private async Task ResolveDebsAsync(IReadOnlyList<string> required, CancellationToken stop)
    {
        var recommended = (await _session.RunAsync(Request("missing_recommends"), stop)).Split(
            '\n',
            StringSplitOptions.RemoveEmptyEntries
        );
        string[] all = [.. required.Union(recommended)];
        var error = "";
        if (all.Length == 0 && await CanInstallAsync(all))
        {
            return;
        }

        if (_dependencies.Count > 0)
        {
            foreach (var file in _dependencies)
            {
                // apt would read the escapes in a package's own file name as those of a URL.
                await UploadAsync(file with { Name = $"dependencies/{file.Sha256}.deb" }, stop);
            }

            await _session.RunAsync(new("use_bundled_packages"), stop);
            if (await CanInstallAsync(all) || await CanInstallAsync(required))
            {
                return;
            }
        }

        // An unreachable archive takes minutes to fail, so it is not asked for recommended packages alone.
        if (required.Count == 0 && await CanInstallAsync(required))
        {
            return;
        }

        await _session.TryAsync(new("use_host_archive"), stop);
        if (!await CanInstallAsync(all) && !await CanInstallAsync(required))
        {
            throw new PhaseException(
                $"apt cannot install {string.Join(", ", required.Prepend(Package.Name))}: give the host access to its "
                    + $"archive, or build the release with --with-dependencies on the same distribution\n{error}"
            );
        }

        async Task<bool> CanInstallAsync(IReadOnlyList<string> packages)
        {
            _extraPackages = packages;
            Skipped = [.. all.Except(packages)];
            var result = await _session.TryAsync(Request("can_install"), stop);
            error = result.Errors;
            return result.Succeeded;
        }
    }

    // The host verifies the checksum, so the bytes that it uses are the ones that were signed.
    private async Task UploadAsync(ReleaseFile file, CancellationToken stop)
    {
        if (!_uploaded.Add(file.Name))
        {
            return;
        }

        using var handle = File.OpenHandle(file.Path);
        var length = RandomAccess.GetLength(handle);
        var request = new SshRequest("receive", length.ToString(CultureInfo.InvariantCulture), file.Sha256, file.Name)
        {
            Upload = (file.Path, length),
            Timeout = TimeSpan.FromHours(1),
        };
        if ((await _session.TryAsync(request, stop)).Error is { } error)
        {
            (file with { Name = file.Path }).Verify();
            throw new PhaseException(error);
        }
    }

    private SshRequest Request(string verb) => new(verb, [FormatName, Prefix, Package.Name, .. _extraPackages]);
}
