namespace Trireme.Audit.Machines;

/// <summary>Something that is wrong with some versions of an engine, or of the .NET runtime.</summary>
/// <param name="What">What may happen.</param>
/// <param name="Source">Where it is described.</param>
/// <param name="MendedIn">
/// The first sound version of each minor line that was fixed, oldest first. Older lines and those in between never
/// were; newer ones were born sound.
/// </param>
public sealed record EngineDefect(string What, string Source, params IReadOnlyList<Version> MendedIn)
{
    /// <summary>Whether a version has it.</summary>
    public bool Affects(Version version) => FixFor(version) is not null;

    /// <summary>The next version without it; null if this one is sound.</summary>
    public Version? FixFor(Version version)
    {
        var line = new Version(version.Major, version.Minor);
        var fixedIn = MendedIn.FirstOrDefault(fix => fix >= line);
        return version < fixedIn ? fixedIn : null;
    }

    /// <summary>One line about an affected version of a program.</summary>
    public string Describe(string program, Version version) =>
        $"{program} {version}: {What}. Fixed in {FixFor(version)} ({Source})";
}
