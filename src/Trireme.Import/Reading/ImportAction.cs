namespace Trireme.Import.Reading;

/// <summary>What the import does, or did, with an object.</summary>
public enum ImportAction
{
    Create,

    /// <summary>The source changed since the last import, and the copy did not.</summary>
    Update,

    Unchanged,

    /// <summary>The target has its own version, which stays.</summary>
    Keep,

    /// <summary>Deliberately not copied.</summary>
    Skip,

    Fail,
}
