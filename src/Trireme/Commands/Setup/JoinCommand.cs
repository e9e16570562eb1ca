using System.CommandLine;
using Trireme.Api;
using Trireme.Cluster;
using Trireme.Cluster.Phases;
using Trireme.Component.Flags;
using Trireme.Output;

namespace Trireme.Commands.Setup;

/// <summary><c>trireme join</c>: makes this machine part of a cluster.</summary>
internal static class JoinCommand
{
    public static Command Create()
    {
        var flags = new SetUpFlags();
        var servers = ComponentFlags.List("--server", "URL of a server of the cluster; may be repeated");
        var token = MachineOptions.Token("Join token");
        var pins = ComponentFlags.List("--ca-cert-hash", "Hash of the cluster CA's public key, sha256:HEX");
        var controlPlane = new Option<bool>("--control-plane") { Description = "Join as a server, or promote this worker while keeping its pods" };
        var worker = new Option<bool>("--worker") { Description = "Join as a worker (the default)" };
        var witness = new Option<bool>("--witness") { Description = "Join as a witness: an etcd-only member that gives two servers a third vote" };
        var key = MachineOptions.CertificateKey("Key that decrypts the CAs, for a server");
        token.Required = true;
        (servers.Required, servers.DefaultValueFactory) = (true, null);
        (pins.Required, pins.DefaultValueFactory) = (true, null);
        var command = new Command("join", "Join this machine to a cluster as a worker, server or witness") { servers, token, pins, controlPlane, worker, witness, key };
        return flags.AddTo(command).Runs(async (parsed, cancellationToken) =>
        {
            var directory = flags.Directory(parsed);
            var given = flags.Wanted(parsed, MachineRole.Worker);
            var role = RoleOf(parsed.GetValue(controlPlane), parsed.GetValue(witness), parsed.GetValue(worker)) ?? given.Role;
            if (role != MachineRole.Worker && parsed.GetValue(key) is null)
            {
                throw new UsageException(
                    $"{(role == MachineRole.Server ? "--control-plane" : "--witness")} needs --certificate-key: run 'trireme certs upload' on a server to get a key and token");
            }

            var wanted = given with { Role = role };
            var blank = MachineSetup.IsBlank(directory);
            using var loggers = flags.Loggers(parsed);
            using var context = flags.Context(parsed, MachineSetup.ForJoin(directory, wanted), loggers, [.. parsed.GetRequiredValue(servers).Select(Server)], parsed.GetRequiredValue(pins));
            (context.Token, context.CertificateKey) = (parsed.GetValue(token), parsed.GetValue(key));
            try
            {
                await PhaseRunner.RunAsync(Workflows.Join(role), context, flags.IsDryRun(parsed), cancellationToken);
            }
            catch when (blank && !File.Exists(directory.Config))
            {
                // Refused before it was a machine of the cluster: nothing of what join wrote is worth keeping, and it may be tried again.
                MachineSetup.Forget(directory);
                throw;
            }

            if (!flags.IsDryRun(parsed))
            {
                Console.WriteLine($"\n{wanted.Name} has joined the cluster as {wanted.RoleName}.");
            }

            return ExitCode.Done;
        });
    }

    private static MachineRole? RoleOf(bool controlPlane, bool witness, bool worker) => (controlPlane, witness, worker) switch
    {
        (false, false, false) => null,
        (true, false, false) => MachineRole.Server,
        (false, true, false) => MachineRole.Witness,
        (false, false, true) => MachineRole.Worker,
        _ => throw new UsageException("--worker, --control-plane and --witness are mutually exclusive"),
    };

    // HOST:PORT alone is what kubeadm's users type.
    internal static Uri Server(string text) =>
        Uri.TryCreate(text.Contains("://", StringComparison.Ordinal) ? text : "https://" + text, UriKind.Absolute, out var url) && url is { Scheme: "https", Host.Length: > 0 }
            ? new UriBuilder(url) { Port = url.IsDefaultPort && !text.EndsWith(":443", StringComparison.Ordinal) ? Ports.ApiServer : url.Port }.Uri
            : throw new UsageException($"--server {text} is invalid: use a URL such as https://10.0.0.1:6443");
}
