namespace Trireme.Cluster.Daemons;

/// <summary>Lets the manager load its modules on Debian 13. ReadWriteMany volumes need one of them.</summary>
internal static class ManagerPython
{
    private const string StartupScript = """
        # Written by Trireme. Each Ceph manager module runs in a subinterpreter and imports bcrypt, which refuses
        # subinterpreters since version 4. Only modules that Trireme disables call it.
        try:
            import bcrypt
        except ImportError:
            import sys, types
            sys.modules["bcrypt"] = types.ModuleType("bcrypt")

        """;

    /// <summary>The manager's <c>PYTHONPATH</c>.</summary>
    public static string PathIn(string root) => Path.Combine(root, "python");

    public static void WriteTo(string root) =>
        LocalDaemons.EnsureFile(Path.Combine(PathIn(root), "sitecustomize.py"), StartupScript);
}
