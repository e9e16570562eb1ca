using System.Net;
using System.Text.RegularExpressions;
using Trireme.Cluster.Ssh;
using Trireme.Primitives;

namespace Trireme.Lab.Remote;

/// <summary>A way to be root on machines that are no lab's, by the system's ssh with the keys, known hosts and settings of whoever runs this. It never asks a question.</summary>
public sealed partial class SshLogin
{
    private readonly string _user;
    private readonly string? _settings;

    /// <param name="user">root, or somebody whom sudo asks for no password.</param>
    /// <param name="settings">A file as ssh_config(5) describes it; null for the user's own.</param>
    /// <exception cref="ConfigurationException">That is no name of a user.</exception>
    public SshLogin(string user, string? settings = null)
    {
        _user = SshTarget.IsUserName(user) ? user : throw new ConfigurationException($"\"{user}\" is not a valid user name: use a name such as root or ubuntu, without a host");
        _settings = settings is null ? null : Path.GetFullPath(settings);
    }

    /// <summary>Gives a script to a machine's sh.</summary>
    /// <param name="machine">Its address.</param>
    /// <param name="script">Fixed text; it goes by standard input.</param>
    /// <param name="arguments">Names, numbers and addresses. The other side's shell reads them, so nothing else is let through.</param>
    /// <param name="cancellationToken">Ends ssh; the script may go on.</param>
    /// <returns>Whether it ended well, and what it printed.</returns>
    /// <exception cref="LabException">The machine cannot be reached, or does not let the user in.</exception>
    public async Task<(bool Succeeded, string Output)> RunAsync(IPAddress machine, string script, IReadOnlyList<string> arguments, CancellationToken cancellationToken)
    {
        if (arguments.FirstOrDefault(a => !PlainWord().IsMatch(a)) is { } odd)
        {
            throw new ArgumentException($"\"{odd}\" contains characters that are not allowed in an SSH command", nameof(arguments));
        }

        string[] words =
        [
            // ssh takes the first value of an option. A machine that a fault has cut off must be given up soon.
            "-o", "ConnectTimeout=10", "-o", "ServerAliveCountMax=3",
            .. new SshTarget(machine.ToString()) { User = _user, ConfigFile = _settings }.Arguments(mayPrompt: false),
            .. _user == "root" ? [] : (string[])["sudo", "-n"], "sh", "-s", "--", .. arguments,
        ];
        var (code, output) = await HostCommand.TryRunAsync("ssh", words, script, cancellationToken);
        return code == SshTarget.ConnectionFailed ? throw new LabException($"ssh to {_user}@{machine} failed: {output.Split('\n')[^1]}") : (code == 0, output);
    }

    [GeneratedRegex(@"^[A-Za-z0-9.:-]+\z")]
    private static partial Regex PlainWord();
}
