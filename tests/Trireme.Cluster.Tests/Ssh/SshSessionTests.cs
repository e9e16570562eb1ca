using System.Security.Cryptography;
using Trireme.Cluster.Ssh;
using Trireme.Primitives.Processes;
using Trireme.TestKit;

namespace Trireme.Cluster.Tests.Ssh;

/// <summary>Against a real sshd on a pipe, whose <c>/run</c> and <c>/var/lib</c> are the test's. Needs root.</summary>
public sealed class SshSessionTests : IDisposable
{
    private readonly TempDirectory _folder = new();

    private static CancellationToken Stop => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Arguments_input_and_files_arrive_unchanged()
    {
        const string Text = """ a  $HOME `id` 'b' "c" \n * ; ü """;
        var content = RandomNumberGenerator.GetBytes(200_001);
        await File.WriteAllBytesAsync(_folder["file"], content, Stop);
        await using (var session = await OpenAsync())
        {
            await session.RunAsync(new("lock", "0"), Stop);
            Assert.Equal($"[{Text}][]", await session.RunAsync(new("run", "", "printf", "[%s]", Text, ""), Stop));
            Assert.Equal(Text, await session.RunAsync(new("run", Text, "cat"), Stop));

            var hash = Convert.ToHexStringLower(SHA256.HashData(content));
            await session.RunAsync(Upload(hash, "copy"), Stop);
            Assert.Equal(content, await File.ReadAllBytesAsync(_folder["lib/trireme-apply/copy"], Stop));
            Assert.Contains(
                "checksum",
                (await session.TryAsync(Upload("0", "copy"), Stop)).Errors,
                StringComparison.Ordinal
            );

            // A file that cannot be written must not be read as requests.
            Assert.False((await session.TryAsync(Upload(hash, "copy/below"), Stop)).Succeeded);
            var result = await session.TryAsync(new("run", "echo out; echo error >&2; exit 7", "sh"), Stop);
            Assert.Equal((7, "out", "error"), (result.ExitCode, result.Output, result.Errors));
        }

        Assert.Empty(Directory.GetFileSystemEntries(_folder["lib"]));

        SshRequest Upload(string hash, string name) =>
            new("receive", $"{content.Length}", hash, name) { Upload = (_folder["file"], content.Length) };
    }

    [Fact]
    public async Task The_lock_outlasts_a_lost_connection_until_the_step_ends()
    {
        await using var first = await OpenAsync();
        await using var second = await OpenAsync();
        await first.RunAsync(new("lock", "0"), Stop);
        await first.RunAsync(new("run", "", "mkfifo", "/run/step"), Stop);

        var step = new SshRequest("run", "kill $CLIENT_PID; timeout 120 cat /run/step", "sh");
        await Assert.ThrowsAsync<PhaseException>(() => first.RunAsync(step, Stop));

        Assert.False((await second.TryAsync(new("lock", "0"), Stop)).Succeeded);
        await second.RunAsync(new("run", ": > /run/step", "sh"), Stop);
        Assert.True((await second.TryAsync(new("lock", "120"), Stop)).Succeeded);
    }

    [Fact]
    public async Task An_unknown_host_key_is_refused()
    {
        var error = await Assert.ThrowsAsync<PhaseException>(() => OpenAsync(checking: "ask"));

        Assert.Contains("Host key verification failed", error.Message, StringComparison.Ordinal);
    }

    public void Dispose() => _folder.Dispose();

    private async Task<SshSession> OpenAsync(string checking = "accept-new")
    {
        var key = _folder["key"];
        if (!File.Exists(key))
        {
            Directory.CreateDirectory(
                _folder["run/sshd"],
                UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute
            );
            Directory.CreateDirectory(_folder["lib"]);
            await new ChildProcess(
                "ssh-keygen",
                ["-q", "-t", "ed25519", "-N", "", "-f", key],
                TimeSpan.FromMinutes(1)
            ).RunAsync(Stop);
            var server = $"""
                mount --bind {_folder["run"]} /run
                mount --bind {_folder["lib"]} /var/lib
                exec /usr/sbin/sshd -i -f /dev/null -h {key} -o 'AuthorizedKeysFile {key}.pub' -o 'StrictModes no' \
                  -o "SetEnv HOME=/run CLIENT_PID=$PPID"
                """;
            var config = $"""
                IdentityFile {key}
                UserKnownHostsFile {_folder["hosts"]}
                StrictHostKeyChecking {checking}
                KexAlgorithms curve25519-sha256
                ProxyCommand unshare --mount sh -e {_folder["server"]}
                """;
            await File.WriteAllTextAsync(_folder["server"], server, Stop);
            await File.WriteAllTextAsync(_folder["config"], config, Stop);
        }

        var target = new SshTarget("host.invalid") { User = "root", ConfigFile = _folder["config"] };
        return await SshSession.OpenAsync(target, mayPrompt: false, TimeProvider.System, Stop);
    }
}
