using System.ComponentModel;
using System.Diagnostics;
using Trireme.Api.Documents;
using Trireme.Primitives;

namespace Trireme.Client.Configuration;

/// <summary>The program that a kubeconfig names under <c>exec</c>, by which clouds sign their users in (KEP-541).</summary>
internal static class CredentialPlugin
{
    /// <summary>Runs it; it may talk to the user on standard error.</summary>
    /// <exception cref="ConfigurationException">It is not there, fails, or gives no credentials.</exception>
    public static async Task<ApiClientOptions> RunAsync(ApiObject exec, string directory, ApiClientOptions options, CancellationToken cancellationToken)
    {
        var command = exec.GetString("command") is { Length: > 0 } named ? named : throw new ConfigurationException("The kubeconfig's exec names no command");
        var program = command.Contains('/', StringComparison.Ordinal) ? Path.Combine(directory, command) : FindOnPath(command);
        var start = new ProcessStartInfo(program ?? throw Failed("it is not in the PATH"), exec.GetArray("args")?.Strings ?? []) { RedirectStandardOutput = true };
        foreach (var variable in exec.GetArray("env")?.Objects ?? [])
        {
            start.Environment[variable.GetString("name") ?? ""] = variable.GetString("value");
        }

        var spec = new ApiObject { ["interactive"] = !Console.IsInputRedirected, ["cluster"] = new ApiObject { ["server"] = options.Servers[0].OriginalString } };
        start.Environment["KUBERNETES_EXEC_INFO"] = new ApiObject { ["apiVersion"] = exec["apiVersion"], ["kind"] = "ExecCredential", ["spec"] = spec }.ToString();
        try
        {
            using var process = Process.Start(start)!;
            await using var stop = cancellationToken.Register(() => process.Kill(entireProcessTree: true));
            var output = await process.StandardOutput.ReadToEndAsync(cancellationToken);
            await process.WaitForExitAsync(cancellationToken);
            var status = process.ExitCode == 0 ? ApiNode.Parse(output)["status"]?.AsObject() : throw Failed($"exit code {process.ExitCode}");
            return (status?.GetString("token"), status?.GetString("clientCertificateData"), status?.GetString("clientKeyData")) switch
            {
                ({ Length: > 0 } token, _, _) => options with { Token = token },
                (_, { } certificate, { } key) => options with { ClientCertificate = PemSource.FromText(certificate), ClientKey = PemSource.FromText(key) },
                _ => throw Failed("its answer has neither a token nor a certificate"),
            };
        }
        catch (Exception e) when (e is Win32Exception or FormatException)
        {
            throw Failed(e.Message);
        }

        ConfigurationException Failed(string why) => new($"getting credentials: {command}: {why}. {exec.GetString("installHint")}".Trim());
    }

    // .NET would look into the working directory first.
    private static string? FindOnPath(string name) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "").Split(':', StringSplitOptions.RemoveEmptyEntries).Select(d => Path.Combine(d, name)).FirstOrDefault(File.Exists);
}
