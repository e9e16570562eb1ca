using System.Security.Cryptography;
using Microsoft.Extensions.Logging.Abstractions;
using Trireme.Cluster.Joining;
using Trireme.Cluster.Pki;
using Trireme.Primitives;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Pki;

public sealed class EncryptionKeyFileTests
{
    private const UnixFileMode OwnerOnly = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    [Fact]
    public void The_newest_key_comes_first_and_only_root_may_read_the_file()
    {
        using var directory = new TempDirectory();
        var file = new EncryptionKeyFile(Path.Combine(directory.Path, "encryption.key"));
        Assert.Empty(file.Read());
        var (first, second) = (RandomNumberGenerator.GetBytes(32), RandomNumberGenerator.GetBytes(32));
        file.Add(first);
        file.Add(second);
        file.Add(second);

        Assert.Equal([second, first], file.Read());
        using var own = file.OpenOwn()!;
        using var again = file.OpenOwn()!;
        Assert.Equal(own.ExportSubjectPublicKeyInfo(), again.ExportSubjectPublicKeyInfo());
        Assert.All(Directory.GetFiles(directory.Path), path => Assert.Equal(OwnerOnly, File.GetUnixFileMode(path)));
    }

    [Fact]
    public void A_link_keeps_all_keys_on_another_disk()
    {
        using var directory = new TempDirectory();
        var elsewhere = Directory.CreateDirectory(Path.Combine(directory.Path, "elsewhere")).FullName;
        var path = Path.Combine(Directory.CreateDirectory(Path.Combine(directory.Path, "pki")).FullName, "encryption.key");
        File.CreateSymbolicLink(path, Path.Combine(elsewhere, "root"));
        var file = new EncryptionKeyFile(path);
        file.Add(new byte[32]);
        file.OpenOwn()!.Dispose();

        Assert.NotNull(new FileInfo(path).LinkTarget);
        Assert.Equal([path], Directory.GetFiles(Path.GetDirectoryName(path)!));
        Assert.Equal(2, Directory.GetFiles(elsewhere).Length);
    }

    [Fact]
    public void A_damaged_file_is_no_reason_for_a_new_key()
    {
        using var directory = new TempDirectory();
        var path = Path.Combine(directory.Path, "encryption.key");
        File.WriteAllText(path, "00ff\n");
        Assert.Throws<ConfigurationException>(() => new EncryptionKeyFile(path).Read());
        Assert.Throws<ConfigurationException>(() => new EncryptionKeyFile(path).Add(new byte[32]));
        Assert.Equal("00ff\n", File.ReadAllText(path));
    }

    [Fact]
    public void A_joining_server_is_handed_the_key_like_the_certificates()
    {
        using var directory = new TempDirectory();
        var (first, joining) = (new MachineDirectory(directory["first"]), new MachineDirectory(directory["joining"]));
        var (kept, handed) = (Path.Combine(first.Pki, PkiDirectory.EncryptionKey), Path.Combine(joining.Pki, PkiDirectory.EncryptionKey));
        new PkiDirectory(first.Pki, TimeProvider.System, NullLogger.Instance).EnsureAuthorities();
        var key = CertificateKey.Create();
        JoinMaterial.SaveCertificates(JoinMaterial.Certificates(first, key), key, joining);
        Assert.False(File.Exists(handed));

        new EncryptionKeyFile(kept).Add(new byte[32]);
        JoinMaterial.SaveCertificates(JoinMaterial.Certificates(first, key), key, joining);
        Assert.Equal(File.ReadAllText(kept), File.ReadAllText(handed));
    }
}
