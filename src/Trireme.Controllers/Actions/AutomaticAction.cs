namespace Trireme.Controllers.Actions;

/// <summary>Something that Trireme does without a command. The texts are Markdown, for the manual.</summary>
/// <param name="Title">What it does.</param>
/// <param name="Page">The page that explains it, relative to <c>docs</c>.</param>
public sealed record AutomaticAction(string Title, string Page)
{
    /// <summary>What must be true before it acts.</summary>
    public required string Evidence { get; init; }

    /// <summary>How its result is verified.</summary>
    public required string Check { get; init; }

    public required string WayBack { get; init; }

    /// <summary>When it stops waiting, and what happens then.</summary>
    public required string Deadline { get; init; }

    /// <summary>Whether <c>trireme automation pause</c> keeps it from starting.</summary>
    public required bool StopsInPause { get; init; }

    /// <summary>Whether it passes through the disruption gate.</summary>
    public bool IsGated { get; init; }

    /// <summary>Turns it off in the whole cluster.</summary>
    public FailoverSwitch? Switch { get; init; }

    /// <summary>Any other way to turn it off, such as a setting or an annotation.</summary>
    public string? OptOut { get; init; }

    /// <summary>The reasons of its Events, which the timeline keeps.</summary>
    public IReadOnlyList<string> Events { get; init; } = [];

    /// <summary>Whether it acts on requests or connections, so that its Events hold counts.</summary>
    public bool IsCounted { get; init; }

    /// <summary>Its names in the supervisors' journal. With neither these nor Events, it is at most logged.</summary>
    public IReadOnlyList<string> Journal { get; init; } = [];
}
