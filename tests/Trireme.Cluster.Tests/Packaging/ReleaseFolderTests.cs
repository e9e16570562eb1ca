using Trireme.Cluster.Packaging;
using Trireme.Cluster.Upgrades;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Packaging;

/// <summary>Releases that tar, sha256sum and openssl made.</summary>
public sealed class ReleaseFolderTests : IDisposable
{
    private const string Tarball = "trireme-1.0.0-rc1-linux-arm64.tar.gz";
    private const string Ecdsa = "EC -pkeyopt ec_paramgen_curve:P-256";
    private const string Sign = "openssl dgst -sha256 -sign key -out SHA256SUMS.sig SHA256SUMS";

    private readonly TempDirectory _folder = new();

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData(Ecdsa)]
    [InlineData("RSA")]
    public async Task A_signed_release_is_read_and_unpacked(string algorithm)
    {
        var key = await MakeAsync(algorithm);

        var release = ReleaseFolder.Open(_folder.Path, [key]);

        Assert.Equal(("1.0.0-rc1", key), (release.Version, release.Signer));
        Assert.All(Enum.GetValues<ReleaseFormat>(), format => Assert.NotNull(release.Find(format, "arm64")));
        Assert.Null(release.Find(ReleaseFormat.Tarball, "amd64"));
        Assert.Single(release.Dependencies("debian", "12", "arm64")).Verify();
        Assert.Equal("binary\n", await UnpackAsync([key]));
        Assert.Empty(Directory.GetFileSystemEntries(_folder["upgrade-staging"]));
    }

    [Theory]
    [InlineData("rm SHA256SUMS.sig", "is not signed")]
    [InlineData("rm SHA256SUMS", "is not signed")]
    [InlineData(": > SHA256SUMS.sig", "signature is not valid")]
    [InlineData($"openssl genpkey -algorithm {Ecdsa} -out key; {Sign}", "signature is not valid")]
    [InlineData($"echo >> {Tarball}; sha256sum trireme* > SHA256SUMS", "signature is not valid")]
    [InlineData($"echo >> {Tarball}", "Checksum mismatch")]
    [InlineData($"sha256sum *.deb > SHA256SUMS; {Sign}", "found no package")]
    [InlineData($"sha256sum top/../key >> SHA256SUMS; {Sign}", "line 5: expected")]
    [InlineData($"sha256sum {Tarball} >> SHA256SUMS; {Sign}", "listed twice")]
    [InlineData($"echo text > {Tarball}; sha256sum trireme* > SHA256SUMS; {Sign}", "cannot be unpacked")]
    public async Task A_changed_release_is_refused(string change, string error)
    {
        var key = await MakeAsync(Ecdsa);
        await RunAsync(change);

        var refusal = await Assert.ThrowsAsync<PhaseException>(() => UnpackAsync([key]));

        Assert.Contains(error, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Without_keys_a_tarball_alone_is_accepted()
    {
        await MakeAsync(Ecdsa);
        await RunAsync("rm SHA256SUMS*");

        Assert.Equal("binary\n", await UnpackAsync([]));
    }

    [Theory]
    [InlineData($"{Ecdsa}", "not a PEM public key")]
    [InlineData("ED25519 | openssl pkey -pubout", "must be an ECDSA key")]
    [InlineData("RSA -pkeyopt rsa_keygen_bits:1024 | openssl pkey -pubout", "must be an ECDSA key")]
    public async Task An_unsuitable_key_is_refused(string algorithm, string error)
    {
        await RunAsync($"openssl genpkey -algorithm {algorithm} > key");

        var refusal = Assert.Throws<PhaseException>(() => ReleaseKey.Read(_folder["key"]));

        Assert.Contains(error, refusal.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_release_is_not_unpacked_into_the_space_below_the_eviction_threshold()
    {
        await MakeAsync(Ecdsa);
        using var disk = new SmallDisk("500m");
        var machine = new MachineDirectory(disk.Path);
        var config = new MachineConfig
        {
            Name = "one",
            AdvertiseAddress = System.Net.IPAddress.Loopback,
            EvictionDisk = "500Mi",
        };
        File.WriteAllText(machine.Config, config.ToYaml());
        using var staging = new UpgradeStaging(machine);
        var tarball = Assert.Single(ReleaseFolder.Open(_folder[Tarball], []).Files);

        var refusal = await Assert.ThrowsAsync<PhaseException>(() => staging.UnpackAsync(tarball, Token));

        Assert.Contains("needs 500 MiB free", refusal.Message, StringComparison.Ordinal);
    }

    private async Task<string> UnpackAsync(ReleaseKey[] keys)
    {
        using var staging = new UpgradeStaging(new MachineDirectory(_folder.Path));
        var tarball = Assert.Single(ReleaseFolder.Open(_folder[Tarball], keys).Files);
        return await File.ReadAllTextAsync(await staging.UnpackAsync(tarball, Token), Token);
    }

    private async Task<ReleaseKey> MakeAsync(string algorithm)
    {
        await RunAsync(
            $"""
            mkdir -p top/bin top/lib/trireme dependencies/debian-12-arm64
            echo binary > top/lib/trireme/trireme
            ln -s ../lib/trireme/trireme top/bin/trireme
            tar -czf {Tarball} top
            touch trireme_1.0.0~rc1_arm64.deb trireme-1.0.0~rc1-1.aarch64.rpm
            touch dependencies/debian-12-arm64/keepalived_1%3a2.2.7-1+b2_arm64.deb
            sha256sum trireme* dependencies/*/* > SHA256SUMS
            openssl genpkey -algorithm {algorithm} -out key
            openssl pkey -in key -pubout -out key.pub
            {Sign}
            """
        );
        return ReleaseKey.Read(_folder["key.pub"]);
    }

    private async Task RunAsync(string script)
    {
        var shell = new ChildProcess("sh", ["-ec", script], TimeSpan.FromMinutes(5))
        {
            WorkingDirectory = _folder.Path,
        };
        Assert.Null((await shell.RunAsync(Token)).Error);
    }
}
