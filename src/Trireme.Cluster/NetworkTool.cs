using System.Diagnostics;

namespace Trireme.Cluster;

/// <summary>Runs the programs that change the machine's network: <c>ip</c>, <c>nft</c> and <c>ss</c>.</summary>
internal static class NetworkTool
{
    /// <summary>Runs one to its end.</summary>
    /// <returns>The program's complaint; null when it succeeded.</returns>
    public static async Task<string?> RunAsync(string program, string[] arguments, string? input, CancellationToken cancellationToken) =>
        (await ReadAsync(program, arguments, input, cancellationToken)).Complaint;

    /// <summary>The same, with what it printed.</summary>
    public static async Task<(string? Complaint, string Output)> ReadAsync(string program, string[] arguments, string? input, CancellationToken cancellationToken)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { RedirectStandardError = true, RedirectStandardInput = true, RedirectStandardOutput = true })!;
        await process.StandardInput.WriteAsync(input.AsMemory(), cancellationToken);
        process.StandardInput.Close();
        var output = process.StandardOutput.ReadToEndAsync(cancellationToken);
        var complaint = await process.StandardError.ReadToEndAsync(cancellationToken);
        await process.WaitForExitAsync(cancellationToken);
        return (process.ExitCode == 0 ? null : complaint.Trim(), await output);
    }
}
