namespace Trireme.EndToEnd;

/// <summary>The checkout that the tests were built from.</summary>
internal static class Repository
{
    public static string Root { get; } = Find();

    /// <summary>The program as a user gets it.</summary>
    public static string Program { get; } = Path.Combine(Root, "trireme");

    /// <summary>The same without the script that builds it when it is outdated.</summary>
    public static string Executable { get; } = FindExecutable();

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
