using System.Diagnostics;

namespace Trireme.Repository.Tests;

/// <summary>A temporary checkout with only tests/system and the list of shards, and its own directory of labs.</summary>
internal sealed class SystemTestSandbox : IDisposable
{
    private readonly string _root = Directory.CreateTempSubdirectory("trireme-system-").FullName;

    public SystemTestSandbox()
    {
        var scripts = Checkout.Sources("tests/system", "*").Select(Checkout.Relative);
        foreach (var file in scripts.Concat(["tests/shards.txt", "eng/shards.sh"]))
        {
            File.Copy(Path.Combine(Checkout.Root, file), PrepareFile(file));
        }
    }

    /// <summary>The names in the real catalog.</summary>
    public static async Task<string[]> ListTestsAsync()
    {
        using var sandbox = new SystemTestSandbox();
        var names = await sandbox.OutputOfAsync("tests/system/run --list | grep -o '^[^ ]*'");
        return names.Split('\n');
    }

    public void Write(string file, string text) => File.WriteAllText(PrepareFile(file), $"{text}\n");

    public void WriteScript(string file, string text)
    {
        var path = PrepareFile(file);
        File.WriteAllText(path, $"#!/bin/bash\n{text}\n");
        File.SetUnixFileMode(path, UnixFileMode.UserRead | UnixFileMode.UserWrite | UnixFileMode.UserExecute);
    }

    private async Task<(int ExitCode, string Output)> RunAsync(string script)
    {
        var start = new ProcessStartInfo("timeout", ["-k", "10", "180", "bash", "-c", $"exec 2>&1\n{script}"])
        {
            WorkingDirectory = _root,
            RedirectStandardOutput = true,
        };
        start.Environment["TRIREME_LABS"] = Path.Combine(_root, "labs");
        start.Environment["TMPDIR"] = _root;
        using var process = Process.Start(start)!;
        var output = await process.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await process.WaitForExitAsync(TestContext.Current.CancellationToken);
        return (process.ExitCode, output.TrimEnd());
    }

    public async Task<string> OutputOfAsync(string script, int expectedExitCode = 0)
    {
        var (exitCode, output) = await RunAsync(script);
        Assert.True(exitCode == expectedExitCode, $"{script}\nexited with {exitCode}:\n{output}");
        return output;
    }

    public void Dispose() => Directory.Delete(_root, recursive: true);

    private string PrepareFile(string file)
    {
        var path = Path.Combine(_root, file);
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        return path;
    }
}
