namespace Trireme.EndToEnd;

/// <summary>The checkout that the tests were built from.</summary>
internal static class Repository
{
    public static string Root { get; } = Find();

    /// <summary>The program as a user gets it.</summary>
    public static string Program { get; } = Path.Combine(Root, "trireme");

    /// <summary>The binary that TRIREME_BINARY names, which takes the place of every build of the checkout.</summary>
    public static string? GivenBinary { get; } = Environment.GetEnvironmentVariable("TRIREME_BINARY") is { Length: > 0 } file ? file : null;

    /// <summary>The program without the script that builds it when it is outdated.</summary>
    public static string Executable { get; } = GivenBinary ?? FindExecutable();

    private static string FindExecutable()
    {
        var isNative = Environment.GetEnvironmentVariable("TRIREME_BUILD") == "aot";
        var folder = new DirectoryInfo(Path.Combine(Root, "artifacts", isNative ? "native" : "trireme"));
        return Path.Combine(Root, "artifacts", folder.LinkTarget ?? folder.Name, "trireme");
    }

    private static string Find()
    {
        var folder = AppContext.BaseDirectory;
        while (!File.Exists(Path.Combine(folder, "Trireme.slnx")))
        {
            folder = Path.GetDirectoryName(folder.TrimEnd('/')) ?? throw new InvalidOperationException("The tests do not run inside a checkout");
        }

        return folder;
    }
}
