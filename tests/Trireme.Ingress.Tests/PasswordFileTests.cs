using System.Text;
using Trireme.Ingress.Access;

namespace Trireme.Ingress.Tests;

public sealed class PasswordFileTests
{
    private const string Password = "pä:ss word, longer than the 32 bytes of a digest";

    // The hashes are from OpenSSL and libxcrypt.
    [Theory]
    [InlineData("$apr1$s4lt$cgagkLyDNvA8XdrCfHxn3.")]
    [InlineData("$1$s4lt$YpnsATcxxUiUXwS.Ox9n//")]
    [InlineData("$5$s4lt$9AY8vPdGZKKKy6w9GScAZIARmYbR8HIsH3SctHdHIuB")]
    [InlineData("$6$s4lt$Sd8Nz8QCZYYtBFm.QiPCiZPdDuWwUIvJe9CE3xxH8/ybeAOzeAygUtaG9Vx9UNy2CfDMUefwWJyvfkJJKRmdr.")]
    [InlineData("$2y$04$abcdefghijklmnopqrstuuIhR2z08NP/cV1oqJPq7R/zbnJerSYm.")]
    [InlineData("$2b$04$abcdefghijklmnopqrstuuIhR2z08NP/cV1oqJPq7R/zbnJerSYm.")]
    [InlineData("$5$rounds=1200$salt$FJG70aJbVMwxvxyzdGA09oKfDEEpMdhCj.MTOB9mSZ2")]
    [InlineData("{SHA}nEWB2OxnKmZAcEVbDeST14bC8sU=")]
    [InlineData("{SSHA}TT3KyWdAv/JLdtMx2NvrsS5bJkFzYWx0")]
    public async Task Only_the_right_password_is_accepted(string hash)
    {
        var file = Read($"\uFEFFjörg:{hash} \r\n\n#old:{hash}\rbob:{hash}:comment");
        Assert.True(await AcceptsAsync(file, $"jörg:{Password}"));
        Assert.True(await AcceptsAsync(file, $"bob:{Password}"));
        string[] wrong =
        [
            "bob:",
            "bob",
            "bob:\0",
            $"bob:{Password}x",
            $"bob:{hash}",
            $"#old:{Password}",
            "bob:" + new string('x', 100),
            "bob:" + new string('x', 9000),
        ];
        foreach (var credentials in wrong)
        {
            Assert.False(await AcceptsAsync(file, credentials));
        }
    }

    [Theory]
    [InlineData("")]
    [InlineData("plain")]
    [InlineData("{SHA}")]
    [InlineData("$6$rounds=999999999$salt$digest")]
    [InlineData("$2y$31$abcdefghijklmnopqrstuuabcdefghijklmnopqrstuvwxyzabcde")]
    public async Task A_user_with_an_unknown_or_costly_hash_cannot_log_in(string hash)
    {
        var file = Read($"ann:{hash}");
        Assert.Equal(1, file.Unusable);
        Assert.False(await AcceptsAsync(file, $"ann:{hash}"));
    }

    private static PasswordFile Read(string text) =>
        new(new Dictionary<string, byte[]> { ["auth"] = Encoding.UTF8.GetBytes(text) }, isMap: false);

    private static ValueTask<bool?> AcceptsAsync(PasswordFile file, string credentials) =>
        file.AcceptsAsync(Site.Login(credentials).Split(": ")[1], Rig.Token);
}
